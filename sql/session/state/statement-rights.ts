/**
 * Keeps a statement from using rights that were revoked before it began (ACCESS-1). A statement is planned with the
 * node's cached roles. The replies to its requests may then bring a revocation mark that those roles do not account
 * for. In that case the statement waits for the current roles, and aborts if a role that it relies on has lost a right.
 * A retry or a replay then plans it again.
 *
 * The same check aborts a statement that began before its node learned of a missed cache invalidation (SCHEMA-2).
 *
 * Without a new mark, each check is one comparison.
 */
import { untilAborted } from '../../../base/cancellation.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { ChangedRights, MissedSchemaChange } from '../../../base/kv/kv-errors.ts';
import type { Revocations, RightsCheck } from '../../../base/kv/revocations.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import { TS_MAX, TS_ZERO, type Timestamp } from '../../../base/timestamp.ts';
import { rolesIn } from '../../catalog/roles/databases.ts';
import { hasLostRights } from '../../catalog/roles/lost-rights.ts';
import { ownerOf, roleWithOid } from '../../catalog/roles/role-privileges.ts';
import {
  BOOTSTRAP,
  INITIAL_ROLES,
  type RolesDescriptor,
} from '../../catalog/roles/roles-descriptor.ts';
import type { NodeRoles } from '../../catalog/store/node-roles.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { Settings } from '../settings/settings.ts';

interface RightsSession {
  readonly block:
    | { readonly txn: { readonly snapshotTs: Timestamp | undefined; readonly hasWrites: boolean } }
    | undefined;
  readonly isInRoutine: boolean;
  readonly settings: Pick<Settings, 'config'>;
  readonly signal: AbortSignal;
  readonly shared: {
    readonly catalogCache: { readonly database: number };
    readonly kv: { readonly revocations: Revocations };
    readonly nodeRoles: NodeRoles;
  };
}

export class StatementRights implements RightsCheck {
  /** Undefined after the statement's own gather, and in a session without a client. */
  verifiedTs: Timestamp | undefined;
  /** True if the statement has used a definition without a schema fence, and no leader has verified its mark. */
  usesUnfenced = false;
  readonly #ctx: RightsSession;
  readonly #revocations: Revocations;
  /** The node's newest roles when the statement began. */
  #first = INITIAL_ROLES;
  /** Data up to this timestamp has passed the check under the current `#checkedMark`. */
  #checkedTs = TS_ZERO;
  #checkedMark = TS_ZERO;
  /** The `verifiedTs` that belongs to `#first`. */
  #firstTs = TS_ZERO;
  #userOid = 0;
  /** The other roles that the statement has acted as, such as the owners of views. */
  #others: Set<number> | 'any' | undefined;
  /** A block with a cursor, which goes on reading with the rights of an earlier statement. */
  #cursorBlock: object | undefined;

  constructor(ctx: RightsSession) {
    this.#ctx = ctx;
    this.#revocations = ctx.shared.kv.revocations;
  }

  /** Call this before a statement or a message uses the cached roles. */
  begin(): void {
    const { block, settings } = this.#ctx;
    this.usesUnfenced = false;
    // A write that has needed no snapshot so far is checked when the block takes one.
    const continues =
      block !== undefined &&
      (block === this.#cursorBlock || (block.txn.snapshotTs === undefined && block.txn.hasWrites));
    if (!continues) {
      this.restart();
      return;
    }
    this.#noteRole(settings.config.user.oid);
    this.verifiedTs = this.#firstTs;
    this.#checkedMark = TS_ZERO;
  }

  /** Call this before a replay, which plans all of the block's statements again. */
  restart(): void {
    const { shared, settings } = this.#ctx;
    this.#first = shared.nodeRoles.newest;
    this.verifiedTs = this.#firstTs = shared.nodeRoles.verifiedTs;
    this.#userOid = settings.config.user.oid;
    this.#others = this.#cursorBlock = undefined;
    this.#checkedMark = TS_ZERO;
  }

  notePlan({ views, inlined, past, usesUnfenced }: Plan, isSuspending: boolean): void {
    const ctx = this.#ctx;
    if (usesUnfenced) this.usesUnfenced = true;
    if (isSuspending) this.#cursorBlock = ctx.block;
    if (ctx.isInRoutine) this.#noteRole(ctx.settings.config.user.oid);
    // A plan does not list the views that it reads historically.
    if (past.length > 0) this.#others = 'any';
    if (views.length + inlined.length === 0) return;
    for (const each of [...views, ...inlined]) this.#noteRole(ownerOf(each));
  }

  #noteRole(oid: number): void {
    if (oid === this.#userOid || this.#others === 'any' || this.#others?.has(oid) === true) return;
    this.#others = (this.#others ?? new Set<number>()).add(oid);
    this.#checkedMark = TS_ZERO;
  }

  /**
   * SCHEMA-2: gathers for a statement that uses an unfenced definition, unless its transaction has a snapshot or its
   * commit will gather. The commit does not count for an error, which `isFailure` indicates.
   */
  confirm(isFailure = false): Promise<void> | undefined {
    if (!this.usesUnfenced || isBroken('SCHEMA-2 confirm')) return undefined;
    const txn = this.#ctx.block?.txn;
    if (txn?.snapshotTs !== undefined || (txn?.hasWrites === true && !isFailure)) return undefined;
    this.usesUnfenced = false;
    return this.verifiedTs === undefined ? undefined : this.#confirm();
  }

  async #confirm(): Promise<void> {
    await untilAborted(Promise.resolve(this.#revocations.gather()), this.#ctx.signal);
    await this.afterRead(TS_MAX);
  }

  afterGather(): Promise<void> | undefined {
    const checking = this.afterRead(TS_MAX);
    if (checking !== undefined) return checking.then(() => void (this.verifiedTs = undefined));
    this.verifiedTs = undefined;
    return undefined;
  }

  afterRead(ts: Timestamp): Promise<void> | undefined {
    const { verifiedTs } = this;
    const { mark } = this.#revocations;
    // Data up to `verifiedTs` is older than any change that the statement's roles lack.
    if (verifiedTs === undefined || mark <= verifiedTs || ts <= verifiedTs) return undefined;
    return mark === this.#checkedMark && ts <= this.#checkedTs ? undefined : this.#check(ts, mark);
  }

  async #check(ts: Timestamp, mark: Timestamp): Promise<void> {
    const { shared, signal } = this.#ctx;
    await shared.nodeRoles.refresh(signal);
    if (shared.nodeRoles.missedTs > this.#firstTs) throw new MissedSchemaChange();
    const current = await shared.nodeRoles.at(ts, signal);
    if (current.version > this.#first.version && this.#hasLostRights(current, ts)) {
      reached('rights: a statement was planned with revoked rights');
      throw new ChangedRights();
    }
    this.#checkedMark = mark;
    this.#checkedTs = ts;
  }

  #hasLostRights(current: RolesDescriptor, ts: Timestamp): boolean {
    const { shared, settings } = this.#ctx;
    const { user, clientUser, sessionUser } = settings.config;
    const others = this.#others === 'any' ? current.roles.map(({ oid }) => oid) : this.#others;
    const oids = new Set([
      this.#userOid,
      user.oid,
      clientUser.oid,
      sessionUser.oid,
      ...(others ?? []),
    ]);
    // The statement may have used any version that the node has cached since it began.
    const used = shared.nodeRoles.versionsSince(this.#first);
    // Data without a timestamp may be from the time of any version, also between a REVOKE and a new GRANT.
    const hasGap = ts === TS_MAX && current.version - this.#first.version >= (used?.length ?? 0);
    if (used === undefined || hasGap) {
      const isExempt = (oid: number): boolean =>
        (ts !== TS_MAX || oid === BOOTSTRAP) && roleWithOid(current, oid)?.isSuperuser === true;
      return !oids.values().every(isExempt);
    }
    const { database } = shared.catalogCache;
    return (ts === TS_MAX ? used : [current]).some((later) =>
      used.some((roles) => {
        if (roles.version >= later.version) return false;
        const [before, after] = [rolesIn(roles, database), rolesIn(later, database)];
        return oids.values().some((oid) => hasLostRights(before, after, oid));
      }),
    );
  }
}
