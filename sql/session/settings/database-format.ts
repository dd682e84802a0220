/** The date and time settings that ALTER DATABASE and ALTER ROLE ALL give to every session of a database. */
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { initialSettings } from '../../objects/role/role-settings.ts';
import type { FormatContext } from '../../types/format-context.ts';
import { Settings } from './settings.ts';

const formats = new WeakMap<RolesDescriptor, FormatContext>();

export function databaseFormatOf(roles: RolesDescriptor): FormatContext {
  return formats.getOrInsertComputed(roles, () => {
    const settings = new Settings('');
    settings.setDefaults(new Map(), initialSettings(roles, 0));
    return settings.parsed.format;
  });
}
