/** Limits for data from peers. Limits that also exist in HashiCorp Serf (memberlist 0.6) have the same values. */

/** The limit on a packet's decompressed size, including nested compression. HashiCorp Serf has no such limit. */
export const packetInflatedBytesMax = 64 * 1024;

/**
 * The maximum nesting of compound and compressed parts in a packet. HashiCorp Serf sends two levels: a compound inside
 * a compressed message.
 */
export const packetNestingMax = 4;

/** The maximum size of one encrypted or compressed message on a stream. */
export const streamSealedBytesMax = 20 * 1024 * 1024;

/** The maximum size of one message on a stream after decryption and decompression. */
export const streamOpenedBytesMax = 40 * 1024 * 1024;

export const exchangedNodesMax = 1024 * 1024;
export const userStateBytesMax = 20 * 1024 * 1024;
export const userMessageBytesMax = 20 * 1024 * 1024;

/**
 * The maximum size of one node record or header in a state exchange. It is generous: a node's name and metadata take
 * only about 1 KiB.
 */
export const streamRecordBytesMax = 64 * 1024;

/** A label cannot be longer, because its length is sent in one byte. */
export const labelBytesMax = 255;

/** On the wire, the number of parts is one byte, and the length of each part is two bytes. */
export const compoundPartsMax = 255;
export const compoundPartBytesMax = 65_535;
