/** The versions of Serf's own protocol that this node speaks. Two agents need a version in common. */
export const serfProtocolVersionMin = 2;
export const serfProtocolVersionMax = 5;

/** The version of memberlist's protocol that goes with every version of Serf's protocol. */
export const memberlistProtocolVersion = 2;
