/** The versions that a session reports to its client. */
import { PACKAGE_VERSION } from '../../../base/version.ts';

/** The major version of PostgreSQL that a session reports. It selects the layout of the system catalogs. */
export type ServerVersion = 15 | 18;

/** PostgreSQL accepts a name with a dot as a custom setting, so a dump that sets it loads there too. */
export const VERSION_SETTING = 'quorate.server_version';

export function serverVersionOf(setting: string): ServerVersion {
  return setting === '18' ? 18 : 15;
}

export function serverVersionText(version: ServerVersion): string {
  return `${version}.0 (Quorate ${PACKAGE_VERSION})`;
}
