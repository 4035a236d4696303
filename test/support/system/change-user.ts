/** Whether this process can act as another user. That needs root, and Debian 13's Node.js refuses it even then. */
export function canChangeUser(): boolean {
  if (process.geteuid?.() !== 0) return false;
  try {
    process.seteuid!(0);
    return true;
  } catch {
    return false;
  }
}
