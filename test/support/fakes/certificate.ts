import { generateKeyPairSync } from "node:crypto";

/** Encodes one value of ASN.1 DER with less than 64 KiB. */
function der(tag: number, ...parts: readonly Buffer[]): Buffer {
  const { length } = Buffer.concat(parts);
  const size = length < 128 ? [length] : length < 256 ? [0x81, length] : [0x82, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.from([tag, ...size]), ...parts]);
}

/** Returns a certificate for hosts with commas between them, which can be parsed but has no valid signature. */
export function unsignedCertificate(hosts: string, lastYear = 2049): Buffer {
  const sequence = (...parts: Buffer[]) => der(0x30, ...parts);
  const commonName = der(0x06, Buffer.from([0x55, 0x04, 0x03]));
  const name = sequence(der(0x31, sequence(commonName, der(0x0c, Buffer.from(hosts.split(",")[0]!)))));
  const ed25519 = sequence(der(0x06, Buffer.from([0x2b, 0x65, 0x70])));
  const newYear = (year: number) => der(0x17, Buffer.from(`${String(year).slice(2)}0101000000Z`));
  const key = generateKeyPairSync("ed25519").publicKey.export({ type: "spki", format: "der" });
  const serial = der(0x02, Buffer.from([1]));
  const names = sequence(...hosts.split(",").map((host) => der(0x82, Buffer.from(host))));
  const alternativeNames = der(0xa3, sequence(sequence(der(0x06, Buffer.from([0x55, 0x1d, 0x11])), der(0x04, names))));
  const version3 = der(0xa0, der(0x02, Buffer.from([2])));
  const validity = sequence(newYear(2020), newYear(lastYear));
  const body = sequence(version3, serial, ed25519, name, validity, name, key, alternativeNames);
  return sequence(body, ed25519, der(0x03, Buffer.alloc(65)));
}
