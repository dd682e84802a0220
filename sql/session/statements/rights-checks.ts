/** 42501 for statements that are not planned: COPY, LOCK TABLE, maintenance, ranges. */
import type { RelationDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { notOwner, permissionDenied } from '../../catalog/roles/denials.ts';
import { mustHave, relationPrivileges } from '../../catalog/roles/relation-privileges.ts';
import type { Rights } from '../../catalog/roles/rights.ts';
import { ownedObject, rightsOf } from '../../catalog/roles/rights.ts';
import { CHECKPOINT } from '../../catalog/roles/roles-descriptor.ts';
import { showsSome } from '../../catalog/held-by-policies.ts';
import { functionOf } from '../../catalog/system/function-rows.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { SessionContext } from '../session-context.ts';

/** Of a user who may not do everything. */
function limitedRights({ settings, roles }: SessionContext): Rights | undefined {
  const { oid, isSuperuser } = settings.config.user;
  return isSuperuser ? undefined : rightsOf(roles, oid);
}

/** `ordinals`: the columns that are read or written. */
export function mustCopy(
  ctx: SessionContext,
  table: TableDescriptor,
  direction: 'from' | 'to',
  ordinals: readonly number[],
): void {
  const rights = limitedRights(ctx);
  const names = ordinals.map((ordinal) => table.columns[ordinal]?.name ?? '');
  if (rights !== undefined) mustHave(rights, table, direction === 'from' ? 'a' : 'r', names);
}

/** Asked by a function of the system itself, which a default or a check may call for anybody. */
export function mustLetCall(ctx: SessionContext, name: string, types: readonly SqlType[]): void {
  const rights = limitedRights(ctx);
  const oid = functionOf(name, types);
  if (oid !== undefined && rights?.mayCall(oid) === false) throw permissionDenied('function', name);
}

/** Whether policies leave rows out for the user; 42501 if he wants an error then. */
export function seesSome(ctx: SessionContext, table: TableDescriptor): boolean {
  return showsSome(table, limitedRights(ctx), ctx.settings.config);
}

/** A stronger lock needs the right to change something. */
export function mustLock(ctx: SessionContext, table: TableDescriptor, mode: string): void {
  const rights = limitedRights(ctx);
  if (rights === undefined) return;
  const changing = mode === 'row exclusive' ? 'awdD' : 'wdD';
  const enough = mode === 'access share' ? 'r' : changing;
  const has = relationPrivileges(rights, table);
  if (!Array.from(enough).some((letter) => has.includes(letter))) {
    throw permissionDenied('table', table.name);
  }
}

export function mustOwn(ctx: SessionContext, relation: RelationDescriptor): void {
  if (!owns(ctx, relation)) throw notOwner(relation.kind, relation.name);
}

export function owns(ctx: SessionContext, relation: RelationDescriptor): boolean {
  return limitedRights(ctx)?.owns(relation) !== false;
}

export function ownsDatabase(ctx: SessionContext): boolean {
  const database = ownedObject(ctx.roles, 'd', ctx.shared.catalogCache.database);
  return limitedRights(ctx)?.owns(database) !== false;
}

/** VACUUM and ANALYZE pass over what belongs to others. */
export function mayMaintain(
  ctx: SessionContext,
  relation: RelationDescriptor,
  command: 'vacuum' | 'analyze',
): boolean {
  if (owns(ctx, relation) || ownsDatabase(ctx)) return true;
  const who = 'only table or database owner';
  ctx.warn(SQLSTATE.WARNING, `skipping "${relation.name}" --- ${who} can ${command} it`);
  return false;
}

export function mustCheckpoint(ctx: SessionContext): void {
  if (limitedRights(ctx)?.hasRightsOf(CHECKPOINT) !== false) return;
  throw mustBeSuperuser('or have privileges of pg_checkpoint to do CHECKPOINT');
}

/** What there is nothing of in PostgreSQL: where ranges are led. */
export function mustRuleRanges(ctx: SessionContext): void {
  if (limitedRights(ctx) !== undefined) throw mustBeSuperuser('to move ranges');
}

function mustBeSuperuser(why: string): SqlError {
  return new SqlError(SQLSTATE.INSUFFICIENT_PRIVILEGE, `must be superuser ${why}`);
}
