/** The name of the operating system user who runs this process. */
import os from 'node:os';

/** Returns undefined if the user id has no name, as in many containers. */
export function osUserName(): string | undefined {
  try {
    return os.userInfo().username;
  } catch {
    return undefined;
  }
}
