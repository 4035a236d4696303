import { SerfError } from "../base/errors.ts";

/** Waits for `work`. If it fails with a SerfError, puts `what` before the message, and keeps the code and hint. */
export async function prefixErrors<T>(what: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (error instanceof SerfError)
      throw new SerfError(error.code, `${what}: ${error.message}`, { cause: error, hint: error.hint });
    throw error;
  }
}
