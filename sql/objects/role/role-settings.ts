/** ALTER ROLE ... SET and ALTER DATABASE ... SET, which store the initial settings of sessions. */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { ResetVariable, SetVariable } from '../../parser/ast/ast-statement.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import type { RoleSettings, RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { refuseSessionMode } from '../../catalog/tables/concurrency-mode.ts';

/**
 * Size limit for the settings of one role, database or pair of both. All settings are stored in the single roles
 * descriptor, which every role change rewrites.
 */
const SETTINGS_BYTES_MAX = 16_384;

type SettingsScope = Omit<RoleSettings, 'values'>;

export function changedSettings(
  editor: SchemaEditor,
  roles: RolesDescriptor,
  place: SettingsScope,
  change: SetVariable | ResetVariable,
): RolesDescriptor {
  if (place.role !== 0 || !place.isOfDatabase) refuseSessionMode(change.name ?? '');
  const before = settingsAt(roles, place);
  const values = changedValues(editor, before, change);
  const bytes = bytesOf(values);
  if (bytes > SETTINGS_BYTES_MAX && bytes > bytesOf(before)) {
    throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, 'the stored settings are too long', {
      detail: `The settings take ${bytes} bytes. The limit is ${SETTINGS_BYTES_MAX} bytes for each role, database, or role in a database.`,
      hint: 'Store long values in a table instead.',
    });
  }
  const others = (roles.settings ?? []).filter((each) => !isAt(each, place));
  const settings = values.length === 0 ? others : [...others, { ...place, values }];
  return { ...roles, settings };
}

function changedValues(
  editor: SchemaEditor,
  before: readonly string[],
  change: SetVariable | ResetVariable,
): readonly string[] {
  if (change.name === undefined) return before.filter((each) => !mayReset(editor, change, each));
  const { name, value } = editor.ports.settingOf(change);
  const prefix = `${name}=`;
  const at = before.findIndex((each) => each.startsWith(prefix));
  if (value === undefined) return before.filter((_, i) => i !== at);
  return at < 0 ? [...before, prefix + value] : before.with(at, prefix + value);
}

/** Returns true if the user could reset this setting by name. RESET ALL keeps all other settings. */
function mayReset(
  editor: SchemaEditor,
  { position }: { readonly position: number },
  setting: string,
): boolean {
  try {
    editor.ports.settingOf({
      kind: 'reset',
      name: setting.slice(0, setting.indexOf('=')),
      position,
    });
    return true;
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    return error.sqlState !== SQLSTATE.INSUFFICIENT_PRIVILEGE;
  }
}

function bytesOf(values: readonly string[]): number {
  return values.reduce((sum, value) => sum + Buffer.byteLength(value), 0);
}

function settingsAt({ settings = [] }: RolesDescriptor, place: SettingsScope): readonly string[] {
  return settings.find((each) => isAt(each, place))?.values ?? [];
}

function isAt(one: SettingsScope, other: SettingsScope): boolean {
  return one.role === other.role && one.isOfDatabase === other.isOfDatabase;
}

/**
 * Returns the initial settings for a session of the role, by name. In rising precedence they come from: all roles, this
 * database, the role, and the role in this database.
 */
export function initialSettings(roles: RolesDescriptor, role: number): ReadonlyMap<string, string> {
  const places = [0, role].flatMap((each) =>
    [false, true].map((isOfDatabase) => ({ role: each, isOfDatabase })),
  );
  const lists = places.map((place) => settingsAt(roles, place));
  return new Map(
    lists.flat().map((each) => {
      const at = each.indexOf('=');
      return [each.slice(0, at), each.slice(at + 1)];
    }),
  );
}
