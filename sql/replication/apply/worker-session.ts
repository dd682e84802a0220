/**
 * The session in which a subscription's worker writes. It belongs to the subscription's owner and has the replica role,
 * so foreign keys are not checked and only replica and always triggers fire.
 */
import { cancellationOf } from '../../../base/cancellation.ts';
import { SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import type { Steps } from '../../../base/steps.ts';
import { run } from '../../../base/steps.ts';
import { rolesIn } from '../../catalog/roles/databases.ts';
import { roleWithOid } from '../../catalog/roles/role-privileges.ts';
import type { Role, RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { fromKv } from '../../errors/from-kv.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { initialSettings } from '../../objects/role/role-settings.ts';
import type { SubscriptionRun } from '../subscriptions/worker-api.ts';
import { SubscriptionStopped } from '../subscriptions/worker-api.ts';
import { sequenceNames } from '../../session/catalog/sequence-names.ts';
import { knownRoles } from '../../login/login.ts';
import type { SharedState } from '../../session/node/shared-state.ts';
import { QuorateSession } from '../../session/session.ts';
import type { SessionContext } from '../../session/state/session-context.ts';
import { SessionState } from '../../session/state/session-state.ts';
import { commitBlock, rollBackAndWait } from '../../session/statements/transaction-statements.ts';
import type { TransactionBlock } from '../../session/transaction/transaction-block.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * These override the defaults of the owner and the database. The formats are those that the publisher is told to use.
 */
const FIXED_SETTINGS = [
  ['session_replication_role', 'replica'],
  ['search_path', 'pg_catalog, pg_temp'],
  ['role', 'none'],
  ['default_transaction_read_only', 'off'],
  ['lock_timeout', '0'],
  ['idle_session_timeout', '0'],
  ['idle_in_transaction_session_timeout', '0'],
  ['datestyle', 'ISO'],
  ['intervalstyle', 'postgres'],
  ['extra_float_digits', '3'],
] as const;

/** After this many serialization conflicts or ambiguous commits in a row, the worker fails and is restarted. */
const ATTEMPTS_MAX = threshold('worker-session.ATTEMPTS_MAX', 10, 1);

/** Changes that a slot does not get are logged at most this often. */
const WARN_AGAIN_MS = 60_000;

export class WorkerSession {
  readonly #ctx: SessionState;
  readonly #session: QuorateSession;
  readonly #signal: AbortSignal;
  readonly #subscription: SubscriptionRun['subscription'];
  readonly #warn: SubscriptionRun['warn'];
  #warnedMs = -Infinity;
  /** The ids of the tables whose cached descriptors the worker has used. */
  readonly usedTables = new Set<number>();

  private constructor(ctx: SessionState, { subscription, signal, warn }: SubscriptionRun) {
    this.#warn = warn;
    this.#subscription = subscription;
    this.#ctx = ctx;
    this.#session = new QuorateSession(ctx);
    this.#signal = signal;
    cancellationOf(signal).onCancel(this.close);
  }

  static async open(shared: SharedState, worker: SubscriptionRun): Promise<WorkerSession> {
    const { subscription, signal } = worker;
    const roles = rolesIn(
      await knownRoles(shared.databases.stateOf(subscription.database)),
      subscription.database,
    );
    signal.throwIfAborted();
    const owner = requireSuperuserOwner(roles, subscription);
    const state = shared.databases.stateOf(subscription.database);
    state.catalogCache.put(roles);
    const parameters = new Map<string, string>();
    const ctx = new SessionState(
      state,
      {
        user: owner.name,
        database: '',
        processId: 0,
        onFatal: () => undefined,
        parameters,
      },
      { roleOid: owner.oid },
    );
    ctx.settings.setDefaults(
      parameters,
      new Map([...initialSettings(roles, owner.oid), ...FIXED_SETTINGS]),
    );
    return new WorkerSession(ctx, worker);
  }

  get ctx(): SessionContext {
    return this.#ctx;
  }

  /** Runs `work` in a transaction and commits it. */
  async once<T>(work: (block: TransactionBlock) => Steps<T>): Promise<T> {
    const ctx = this.#ctx;
    this.#signal.throwIfAborted();
    requireSuperuserOwner(ctx.roles, this.#subscription);
    ctx.renewSignal();
    ctx.time.answered();
    ctx.time.received();
    try {
      const block = ctx.beginBlock(false);
      // The publisher's statements may break a deferrable key between two of their rows.
      block.deferred.set(undefined, true);
      // The publisher's transaction cannot be divided, so a refusal would stop the subscription for good.
      let unsent: SqlError | undefined;
      block.onUnsentChanges = (refusal) => (unsent ??= refusal);
      ctx.sequences.begin(sequenceNames(ctx));
      const result = await run(ctx.triggers.asTableOwners(work(block)));
      if (ctx.sequences.isInUse) await run(ctx.sequences.end());
      await run(commitBlock(ctx));
      if (unsent !== undefined) this.#warnOfUnsent(unsent);
      return result;
    } catch (error) {
      await run(rollBackAndWait(ctx));
      this.#signal.throwIfAborted();
      if (error instanceof SchemaMismatch) ctx.shared.catalogCache.forget(error.tableId);
      throw fromKv(error);
    }
  }

  #warnOfUnsent({ message, detail }: SqlError): void {
    const nowMs = this.#ctx.shared.env.clock.monotonicMs();
    if (nowMs - this.#warnedMs < WARN_AGAIN_MS) return;
    this.#warnedMs = nowMs;
    this.#warn(
      { ignored: message, detail },
      'subscription: a replication slot does not get rows that one transaction inserted and removed',
    );
  }

  /**
   * Like `once`, but repeats the transaction after a serialization conflict or an ambiguous commit. `work` must find
   * out whether an earlier attempt has committed. Its second argument is the number of earlier attempts.
   */
  async transaction<T>(work: (block: TransactionBlock, attempts: number) => Steps<T>): Promise<T> {
    for (let attempts = 0; ; attempts++) {
      try {
        return await this.once((block) => work(block, attempts));
      } catch (error) {
        if (!isRepeatable(error) || attempts + 1 >= ATTEMPTS_MAX.value) throw error;
      }
    }
  }

  /** Makes the next transaction read the descriptors again. An outdated one can cause an error before it is noticed. */
  forgetDescriptors(): void {
    for (const id of this.usedTables) this.#ctx.shared.catalogCache.forget(id);
    this.usedTables.clear();
  }

  readonly close = (): void => {
    cancellationOf(this.#signal).offCancel(this.close);
    this.#session.close();
  };
}

function requireSuperuserOwner(
  roles: RolesDescriptor,
  { name, owner }: SubscriptionRun['subscription'],
): Role {
  const role = roleWithOid(roles, owner);
  if (role?.isSuperuser === true) return role;
  const message = `the owner of subscription "${name}" is not a superuser`;
  const hint = 'Give the subscription to a superuser with ALTER SUBSCRIPTION ... OWNER TO.';
  throw new SubscriptionStopped(new SqlError(SQLSTATE.INSUFFICIENT_PRIVILEGE, message, { hint }));
}

export function isRepeatable(error: unknown): boolean {
  return error instanceof SqlError && (error.retry === 'transaction' || error.ambiguous);
}

/** Whether the error would happen again until a user acts. Failures of resources and connections may pass. */
export function isPermanent(error: unknown): error is SqlError {
  return error instanceof SqlError && !/^(40|53|55P03|57|58|72)/.test(error.sqlState);
}
