/**
 * Stops a dump as version 15 that would restore with weaker constraints, wider privileges or fewer published columns.
 * The programs are recognized by what they send, because the user can replace their `application_name`.
 */
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { roleWithOid } from '../../catalog/roles/role-privileges.ts';
import { VERSION_SETTING } from '../../catalog/system/server-version.ts';
import { featureLostInDumps } from '../../catalog/tables/newer-features.ts';
import { notSupported, type SqlError } from '../../errors/sql-error.ts';
import type { SchemaSnapshot } from '../../pg-catalog/schema-snapshot.ts';
import type { Settings } from '../settings/settings.ts';

/** pg_dump locks each table. It would write a temporal key as an ordinary key, and a virtual column as a default. */
export function guardTableDump(settings: Settings, table: TableDescriptor): void {
  if (!isDumpAs15(settings)) return;
  const feature = featureLostInDumps(table);
  if (feature !== undefined) throw cannotDump('pg_dump', `table "${table.name}"`, feature);
}

/** pg_dump reads pg_publication. It would write a publication without `publish_generated_columns`. */
export function guardPublicationDump(settings: Settings, { publications }: SchemaSnapshot): void {
  const lost = publications.find(({ sendsGenerated }) => sendsGenerated === true);
  if (lost !== undefined && isDumpAs15(settings))
    throw cannotDump('pg_dump', `publication "${lost.name}"`, 'publish_generated_columns');
}

/** `query` reads pg_auth_members. pg_dumpall would write each membership without its options. */
export function guardMembershipDump(query: string, { version, roles }: SchemaSnapshot): void {
  if (version !== 15 || !query.includes(', um.rolname AS member, ')) return;
  for (const { member, inherits, canSet } of roles.members) {
    const role = roleWithOid(roles, member);
    if (canSet === false || (inherits !== undefined && inherits !== role?.inherits))
      throw cannotDump('pg_dumpall', `role "${role?.name}"`, 'a membership with INHERIT or SET');
  }
}

function isDumpAs15(settings: Settings): boolean {
  const isDump =
    settings.show('synchronize_seqscans') === 'off' && settings.show('search_path') === '';
  return isDump && settings.config.serverVersion === 15;
}

function cannotDump(program: string, object: string, feature: string): SqlError {
  return notSupported(
    `cannot dump ${object} as version 15, because it has ${feature}`,
    `Use ${program} 18 with PGOPTIONS='-c ${VERSION_SETTING}=18'.`,
  );
}
