/** Options for addresses, timing and encryption. */

import { base64Decode } from "../../base/bytes.ts";
import { keyAdvice } from "../../base/errors.ts";
import { boolean, choice, type OptionDeclarations, type OptionType, text } from "../../base/options/options.ts";
import { memberlistOptions } from "../../memberlist/options.ts";
import { serfOptions } from "../../serf/options.ts";
import { isKeyLength } from "../../wire/cipher.ts";
import { zeroAsDefault } from "./hashicorp-values.ts";

export const networkOptions = {
  bind: {
    type: text(),
    default: "0.0.0.0",
    doc: "Address to listen on for other members, over UDP and TCP: host, host:port, [IPv6]:port or :port. The default port is 7946. Port 0 chooses a free port. 0.0.0.0 and `[::]` listen on all IPv4 and IPv6 addresses.",
    flag: "bind",
    valueName: "address",
    key: "bind",
  },
  interface: {
    type: text(),
    default: "",
    doc: "Network interface to listen on, instead of an address. The agent uses the interface's first address that is not link-local. If you also set -bind, that address must belong to the interface, or to an alias of it such as eth0:1.",
    flag: "iface",
    valueName: "interface",
    key: "interface",
  },
  advertise: {
    type: text(),
    default: "",
    doc: "Address that other members use to reach this node, if it differs from -bind. Behind NAT, set the public address and port. The default port is 7946. If you give only a port, as in `:9000`, the agent uses the address of -bind. If -bind is 0.0.0.0, the agent picks one of the machine's addresses, preferably a private IPv4 one.",
    flag: "advertise",
    valueName: "address",
    key: "advertise",
  },
  allowUnencryptedCalls: {
    ...serfOptions.allowUnencryptedCalls,
    doc: `Only for a program that uses \`createAgent\`. ${serfOptions.allowUnencryptedCalls.doc}`,
    key: "allow_unencrypted_calls",
  },
  allowUnencryptedRuns: {
    type: boolean(),
    default: false,
    doc: "Accept `serf run` without an encryption key, from other machines and from other users. Anyone who reaches the gossip port can then start the handlers `run:NAME`.",
    flag: "allow-unencrypted-runs",
    key: "allow_unencrypted_runs",
    reloads: true,
  },
  label: {
    ...memberlistOptions.label,
    doc: `${memberlistOptions.label.doc} HashiCorp Serf agents cannot have a label.`,
    flag: "label",
    valueName: "label",
    key: "label",
  },
  encryptKey: {
    type: encryptionKey(),
    default: "",
    doc: "Key that encrypts all traffic between members: 16, 24 or 32 bytes in base64, from `serf keygen`. All members need the same key.",
    flag: "encrypt",
    valueName: "key",
    key: "encrypt_key",
  },
  keyringFile: {
    type: text(),
    default: "",
    doc: "File with the encryption keys: a JSON list of keys in base64. The first key encrypts. `serf keys` rewrites the file. You cannot combine it with -encrypt.",
    flag: "keyring-file",
    suggests: "files",
    key: "keyring_file",
  },
  verifyIncoming: {
    ...memberlistOptions.verifyIncoming,
    doc: `${memberlistOptions.verifyIncoming.doc} While it is off, \`serf run\` treats the agent as unencrypted, and the agent refuses \`serf keys\`.`,
    key: "encrypt_verify_incoming",
  },
  verifyOutgoing: { ...memberlistOptions.verifyOutgoing, key: "encrypt_verify_outgoing" },
  profile: {
    type: choice("lan", "wan", "local"),
    default: "lan",
    doc: "Timing of probes and gossip: lan for a local network, wan for the internet, local for one machine. All members should have the same profile.",
    flag: "profile",
    key: "profile",
  },
  dissemination: {
    ...memberlistOptions.dissemination,
    flag: "dissemination",
    key: "dissemination",
    reloads: true,
  },
  fallbackStreamsMax: { ...memberlistOptions.fallbackStreamsMax, key: "tcp_fallback_max" },
  flapDampingMs: {
    ...memberlistOptions.flapDampingMs,
    flag: "flap-damping",
    key: "flap_damping",
  },
  confirmDeaths: {
    ...memberlistOptions.confirmDeaths,
    flag: "confirm-deaths",
    key: "confirm_deaths",
  },
  protocolVersion: {
    ...serfOptions.protocolVersion,
    type: zeroAsDefault(serfOptions.protocolVersion),
    flag: "protocol",
    key: "protocol",
  },
  compression: {
    ...memberlistOptions.compression,
    flag: "disable-compression",
    flagNegates: "Do not compress messages between members.",
    key: "enable_compression",
  },
  compressedPacketBytesMin: {
    ...memberlistOptions.compressedPacketBytesMin,
    key: "compression_min_size",
  },
} as const satisfies OptionDeclarations;

function encryptionKey(): OptionType<string> {
  return {
    name: "base64",
    range: "of 16, 24 or 32 bytes",
    isSecret: true,
    check: (value) => {
      const text = typeof value === "string" ? value.trim() : undefined;
      const key = text === undefined ? undefined : base64Decode(text);
      if (text === undefined || key === undefined) return { problem: "must be base64", hint: keyAdvice };
      return key.length === 0 || isKeyLength(key.length)
        ? { value: text }
        : { problem: `must be 16, 24 or 32 bytes in base64, is ${key.length} bytes`, hint: keyAdvice };
    },
    readText: (given) => ({ value: given }),
  };
}
