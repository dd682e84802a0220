/**
 * Implements the functions for large objects in a session: their arguments, privileges and descriptors. Each call runs
 * within `once`, so an expression that waits does not repeat it.
 */
import { wait, type Steps } from '../../../base/steps.ts';
import { notOwner, permissionDenied } from '../../catalog/roles/denials.ts';
import {
  privilegesOfRole,
  roleWithOid,
  type RolePrivileges,
} from '../../catalog/roles/role-privileges.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { once } from '../../exec/evaluation-wait.ts';
import type { LargeObjectHooks } from '../../functions/session-hooks.ts';
import type { LargeObject, LargeObjectStore } from '../../objects/large-object/store.ts';
import { OBJECT_BYTES_MAX, noLargeObject } from '../../objects/large-object/store.ts';
import { initialAcl } from '../../objects/role/owners.ts';
import type { PrivilegeLookups } from '../../pg-catalog/lookups/privilege-lookups.ts';
import type { SessionContext } from '../state/session-context.ts';
import { OpenObjects, type OpenObject } from './open-objects.ts';
import { ensureStore, existingStore, unusedOid } from './session-store.ts';
import { privilegesThen } from '../../catalog/roles/past-privileges.ts';

const INV_WRITE = 0x20000;
const INV_READ = 0x40000;
const [SEEK_SET, SEEK_CUR, SEEK_END] = [0, 1, 2];

export function largeObjectHooks(
  ctx: SessionContext,
  lookups: () => PrivilegeLookups,
): LargeObjectHooks {
  const hook =
    <A extends unknown[], R>(call: (session: SessionContext, ...args: A) => Steps<R>) =>
    (...args: A): R =>
      once('large object', () => call(ctx, ...args));
  return {
    create: hook(create),
    unlink: hook(unlink),
    get: hook(get),
    put: hook(put),
    open: hook(open),
    close: hook(close),
    read: hook(read),
    write: hook(write),
    seek: hook(seek),
    truncate: hook(truncate),
    comment: hook(comment),
    hasPrivilege: (role, oid, list) => {
      const has = lookups().hasLargeObject(role, hook(currentVersion)(oid), list);
      return has === false ? skipsPrivileges(ctx) : has;
    },
  };
}

function* create(
  ctx: SessionContext,
  caller: string,
  wanted: number,
  bytes?: Uint8Array,
): Steps<number> {
  requireReadWrite(ctx, caller);
  const store = yield* ensureStore(ctx);
  if (wanted !== 0 && (yield* store.lock(wanted)) !== undefined) throw duplicateOid(wanted);
  const oid = wanted === 0 ? yield* unusedOid(ctx, store) : wanted;
  const owner = ctx.settings.config.user.oid;
  const roles = yield* ctx.ensureBlock().catalog.roles();
  if (roleWithOid(roles, owner) === undefined)
    throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `role ${owner} was concurrently dropped`);
  const object = {
    oid,
    owner,
    acl: initialAcl(roles, { owner, kind: 'L', schema: undefined }),
    size: 0,
  };
  yield* store.save(undefined, object);
  if (bytes !== undefined) yield* store.write(object, 0, bytes);
  return oid;
}

function* unlink(ctx: SessionContext, oid: number): Steps<void> {
  requireReadWrite(ctx, 'lo_unlink');
  const { store, object } = yield* lock(ctx, oid);
  if ((yield* userPrivileges(ctx))?.owns(object) === false)
    throw notOwner('large object', String(oid));
  yield* store.remove(object);
  ctx.block?.openObjects?.closeWhere((each) => each.oid === oid);
}

function* get(ctx: SessionContext, oid: number, offset: bigint, count: number): Steps<Uint8Array> {
  if (count < 0) throw invalid('requested length cannot be negative');
  const { store, object } = yield* find(ctx, oid);
  yield* requirePrivileges(ctx, object, ['r']);
  return yield* store.read(object, positionOf(offset, 'seek'), count);
}

function* put(ctx: SessionContext, oid: number, offset: bigint, bytes: Uint8Array): Steps<void> {
  requireReadWrite(ctx, 'lo_put');
  const { store, object } = yield* lock(ctx, oid);
  yield* requirePrivileges(ctx, object, ['r', 'w']);
  yield* store.write(object, positionOf(offset, 'seek'), bytes);
}

function* open(ctx: SessionContext, oid: number, mode: number): Steps<number> {
  if ((mode & (INV_READ | INV_WRITE)) === 0)
    throw invalid(`invalid flags for opening a large object: ${mode}`);
  const isWritable = (mode & INV_WRITE) !== 0;
  const { object } = yield* find(ctx, oid);
  yield* requirePrivileges(ctx, object, isWritable ? ['r', 'w'] : ['r']);
  const view = isWritable ? undefined : yield* wait(ctx.ensureBlock().txn.view());
  return descriptors(ctx).add(oid, view);
}

function close(ctx: SessionContext, fd: number): Steps<void> {
  descriptors(ctx).close(fd);
  return wait(undefined);
}

function* read(ctx: SessionContext, fd: number, count: number): Steps<Uint8Array> {
  const { oid, position, view } = descriptors(ctx).get(fd);
  const { store, object } = yield* find(ctx, oid, view);
  const bytes = yield* store.read(object, position, count, view);
  descriptors(ctx).move(fd, position + bytes.length);
  return bytes;
}

function* write(ctx: SessionContext, fd: number, bytes: Uint8Array): Steps<void> {
  const { oid, position } = writable(ctx, 'lowrite', fd);
  const { store, object } = yield* lock(ctx, oid);
  yield* store.write(object, position, bytes);
  descriptors(ctx).move(fd, position + bytes.length);
}

function* seek(ctx: SessionContext, fd: number, offset: bigint, whence: number): Steps<number> {
  const { oid, position, view } = descriptors(ctx).get(fd);
  let base = 0;
  if (whence === SEEK_CUR) base = position;
  else if (whence === SEEK_END) base = (yield* find(ctx, oid, view)).object.size;
  else if (whence !== SEEK_SET) throw invalid(`invalid whence setting: ${whence}`);
  const target = positionOf(BigInt(base) + offset, 'seek');
  descriptors(ctx).move(fd, target);
  return target;
}

function* truncate(ctx: SessionContext, caller: string, fd: number, size: bigint): Steps<void> {
  const { store, object } = yield* lock(ctx, writable(ctx, caller, fd).oid);
  yield* store.truncate(object, positionOf(size, 'truncation'));
}

function* comment(ctx: SessionContext, oid: number): Steps<string | null> {
  const store = yield* existingStore(ctx);
  return (store && (yield* store.comment(oid))) ?? null;
}

interface Found {
  readonly store: LargeObjectStore;
  readonly object: LargeObject;
}

function* find(ctx: SessionContext, oid: number, view?: OpenObject['view']): Steps<Found> {
  const store = (yield* existingStore(ctx)) ?? noLargeObject(oid);
  return { store, object: (yield* store.find(oid, view)) ?? noLargeObject(oid) };
}

function* lock(ctx: SessionContext, oid: number): Steps<Found> {
  const store = (yield* existingStore(ctx)) ?? noLargeObject(oid);
  yield* wait(ctx.turn.takeOfRole());
  return { store, object: (yield* store.lock(oid)) ?? noLargeObject(oid) };
}

/** Returns the object as it is now, even in a historical transaction. */
function* currentVersion(ctx: SessionContext, oid: number): Steps<LargeObject | undefined> {
  const store = yield* existingStore(ctx, ctx.presentBlock());
  return store && (yield* store.find(oid));
}

function descriptors(ctx: SessionContext): OpenObjects {
  return (ctx.ensureBlock().openObjects ??= new OpenObjects(ctx.keptMemory));
}

function writable(ctx: SessionContext, caller: string, fd: number): OpenObject {
  requireReadWrite(ctx, caller);
  const found = descriptors(ctx).get(fd);
  if (found.view === undefined) return found;
  const message = `large object descriptor ${fd} was not opened for writing`;
  throw new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, message);
}

function requireReadWrite(ctx: SessionContext, caller: string): void {
  if (!ctx.ensureBlock().isReadOnly) return;
  throw new SqlError(
    SQLSTATE.READ_ONLY_SQL_TRANSACTION,
    `cannot execute ${caller}() in a read-only transaction`,
  );
}

function skipsPrivileges({ settings }: SessionContext): boolean {
  return settings.show('lo_compat_privileges') === 'on';
}

/** Returns undefined if no privileges are checked. */
function* userPrivileges(ctx: SessionContext): Steps<RolePrivileges | undefined> {
  const { oid, isSuperuser } = ctx.settings.config.user;
  if (isSuperuser || skipsPrivileges(ctx)) return undefined;
  return privilegesOfRole(yield* ctx.ensureBlock().catalog.roles(), oid);
}

/**
 * A historical read needs the privileges both then and now. Otherwise it would undo a REVOKE, or let the creator of an
 * object read an earlier one with the same OID. Only its owner may read an object that no longer exists.
 */
function* requirePrivileges(
  ctx: SessionContext,
  object: LargeObject,
  letters: readonly string[],
): Steps<void> {
  const privileges = yield* userPrivileges(ctx);
  if (privileges === undefined) return;
  const allows = (role: RolePrivileges, version: LargeObject): boolean =>
    letters.every((letter) => role.has('L', version, letter));
  const { block } = ctx;
  if (block?.asOf === undefined) {
    if (allows(privileges, object)) return;
  } else {
    const past = yield* block.catalog.pastRoles();
    const now = yield* currentVersion(ctx, object.oid);
    const wasAllowed = past.isAdmitted && allows(privilegesThen(past, privileges), object);
    if (wasAllowed && (now === undefined ? privileges.owns(object) : allows(privileges, now)))
      return;
  }
  throw permissionDenied('large object', String(object.oid));
}

function positionOf(offset: bigint, purpose: 'seek' | 'truncation'): number {
  if (offset >= 0 && offset <= OBJECT_BYTES_MAX) return Number(offset);
  throw invalid(`invalid large object ${purpose} target: ${offset}`);
}

function invalid(message: string): SqlError {
  return new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message);
}

function duplicateOid(oid: number): SqlError {
  const constraint = 'pg_largeobject_metadata_oid_index';
  const message = `duplicate key value violates unique constraint "${constraint}"`;
  return new SqlError(SQLSTATE.UNIQUE_VIOLATION, message, {
    constraint,
    detail: `Key (oid)=(${oid}) already exists.`,
  });
}
