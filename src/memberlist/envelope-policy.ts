import type { Random } from "../base/host.ts";
import type { EncryptionVersion } from "../wire/cipher.ts";
import { compoundOverheadBytes } from "../wire/compound.ts";
import { createLabel, type Label } from "../wire/label.ts";
import { type Opening, type Sealing, sealingOverheadBytes } from "../wire/packet-envelope.ts";
import { encryptionVersionOf } from "../wire/versions.ts";
import type { Keyring } from "./keyring.ts";
import type { MemberlistOptions } from "./options.ts";

const noKeys: readonly Uint8Array[] = [];

/**
 * Provides the cluster's label, keys and compression settings. Callers get these settings anew for each packet or
 * stream, because keys change while the node runs.
 */
export class EnvelopePolicy {
  private readonly options: MemberlistOptions;
  private readonly keyring: Keyring | undefined;
  private readonly random: Random;
  private readonly label: Label;
  private readonly encryptionVersion: EncryptionVersion;

  /** Throws INVALID_OPTION for a label that is too long. */
  constructor(options: MemberlistOptions, keyring: Keyring | undefined, random: Random) {
    this.options = options;
    this.keyring = keyring;
    this.random = random;
    this.label = createLabel(options.label, options.skipLabelCheck);
    this.encryptionVersion = encryptionVersionOf(options.protocolVersion);
  }

  opening(): Opening {
    const { label, options } = this;
    return { label, keys: this.keyring?.keys() ?? noKeys, verifyIncoming: options.verifyIncoming };
  }

  /**
   * The settings for outgoing messages. Without `verifyOutgoing`, a node sends plain text but still reads encrypted
   * packets. That is the first step when encryption is turned on in a running cluster.
   */
  sealing(): Sealing {
    const { encryptionVersion, label, options, random } = this;
    const keys = options.verifyOutgoing ? (this.keyring?.keys() ?? noKeys) : noKeys;
    const { compression: compress, compressedPacketBytesMin } = options;
    return { label, keys, encryptionVersion, compress, compressedPacketBytesMin, random };
  }

  /** The space for messages in one packet. Each message needs two bytes more than its length. */
  messageBytesMax(): number {
    return this.options.packetBytesMax - sealingOverheadBytes(this.sealing()) - compoundOverheadBytes;
  }
}
