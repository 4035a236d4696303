import { networkInterfaces } from "node:os";
import { system } from "../system.ts";
import { chooseAddress, isAnyAddress, type Machine } from "./advertised-address.ts";

/**
 * Reads the addresses of this machine, and the rest only on demand. Throws if the process is out of open files, or in a
 * sandbox that hides the interfaces.
 */
export function readMachine(): Machine {
  let expiring: readonly string[] | undefined;
  return {
    interfaces: networkInterfaces(),
    get defaultInterface() {
      return system.defaultInterface();
    },
    get expiring() {
      expiring ??= system.expiringAddresses();
      return expiring;
    },
  };
}

/** Returns the address with which a node starts that listens on `bindAddress`. */
export function chooseFirstAddress(bindAddress: string): string {
  return isAnyAddress(bindAddress) ? chooseAddress(readMachine(), { listensOn: bindAddress }).address : bindAddress;
}
