/**
 * The session's part of CREATE, ALTER and DROP SUBSCRIPTION. Outside a transaction block, a statement has no open
 * transaction while it waits for the publisher. It repeats its own transactions after a conflict, but never a command
 * on the publisher.
 */
import { must } from '../../../base/assert.ts';
import { QuorateError } from '../../../base/errors.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { Subscription } from '../../catalog/roles/subscriptions.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { SqlError, serializationFailure } from '../../errors/sql-error.ts';
import type { SqlState } from '../../errors/sqlstate.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { nothing } from '../../objects/common-operations.ts';
import { SUBSCRIPTION_KIND } from '../../objects/subscription/kind.ts';
import { checkSlotName } from '../../catalog/replication/slot-errors.ts';
import {
  targetTables,
  writeSubscribedTables,
  writeSubscription,
} from '../../objects/subscription/subscription-changes.ts';
import type { PlanPorts, SubscriptionPlan } from '../../objects/subscription/subscription-plans.ts';
import { planSubscription } from '../../objects/subscription/subscription-plans.ts';
import type { SubscriptionStatement } from '../../parser/ast/ast-subscriptions.ts';
import { quoteIdentifier } from '../../parser/print/print.ts';
import type { Job, RunMode } from '../../session/run/job.ts';
import type { SessionContext } from '../../session/state/session-context.ts';
import { insideTransactionBlock } from '../../session/statements/block-checks.ts';
import { DdlEvents } from '../../session/statements/ddl-events.ts';
import { runInOwnTransaction, runSchemaChange } from '../../session/statements/schema-changes.ts';
import { commitBlock, rollBackAndWait } from '../../session/statements/transaction-statements.ts';
import { PublisherCommands, checkConnectionString } from './publisher-commands.ts';
import { refreshSequences } from './refresh-sequences.ts';
import { slotsIn, twoWayError } from './two-way-check.ts';
import type { Behavior } from '../../session/statements/statement-kinds.ts';

/** How long a failed CREATE SUBSCRIPTION tries to drop the slot that it has created. */
const CLEAN_UP_MS = 10_000;

export const SUBSCRIPTION_STATEMENT: Behavior<SubscriptionStatement> = {
  run: ({ ctx }, statement, job, mode) => new SubscriptionCommand(ctx, job, statement, mode).run(),
};

class SubscriptionCommand {
  readonly #ctx: SessionContext;
  readonly #job: Job;
  readonly #statement: SubscriptionStatement;
  readonly #mode: RunMode;
  readonly #tag: string;
  readonly #ports: PlanPorts;
  readonly #events: DdlEvents;
  #hasOwnTransactions: boolean;

  constructor(ctx: SessionContext, job: Job, statement: SubscriptionStatement, mode: RunMode) {
    this.#ctx = ctx;
    this.#job = job;
    this.#statement = statement;
    this.#mode = mode;
    this.#tag = statement.kind.toUpperCase();
    this.#events = new DdlEvents(ctx, statement, this.#tag);
    this.#hasOwnTransactions = ctx.block === undefined && mode.isAlone;
    const isInRoutine = ctx.routines.isRunning;
    // In the extended protocol, the Sync that would show the statement to be alone may not have arrived yet.
    const isFirst = ctx.block === undefined && (mode.isAlone || job.portal !== undefined);
    this.#ports = {
      checkConnection: (text) => checkConnectionString(ctx.shared, text),
      requireTopLevel: (what) => {
        const message = `${what} cannot be executed from a function`;
        if (isInRoutine) throw new SqlError(SQLSTATE.ACTIVE_SQL_TRANSACTION, message);
        if (!isFirst) throw insideTransactionBlock(what);
        this.#hasOwnTransactions = true;
      },
    };
  }

  *run(): Steps<string> {
    const ctx = this.#ctx;
    const remote: { plan?: SubscriptionPlan | undefined } = {};
    const apply = (editor: SchemaEditor): Steps<void> => this.#writeIfLocal(editor, remote);
    const events = this.#events;
    yield* runSchemaChange(ctx, this.#job, this.#mode, {
      tag: this.#tag,
      apply,
      events,
      endsLater: true,
    });
    const { plan } = remote;
    if (plan === undefined) {
      yield* events.end();
      return this.#tag;
    }
    // Event triggers commit their writes with the last transaction, where they fire again.
    const hasTriggers = events.journal !== undefined;
    if (this.#hasOwnTransactions) yield* hasTriggers ? rollBackAndWait(ctx) : commitBlock(ctx);
    this.#ctx.effects.noteLasting('it contacted a publisher');
    if (plan.kind === 'drop') yield* this.#drop(plan.subscription);
    else if (plan.kind === 'refresh')
      yield* this.#withPublisher(plan.subscription, (publisher) => this.#refresh(publisher, plan));
    else {
      yield* this.#withPublisher(plan.subscription, (each) => refreshSequences(ctx, each));
      if (hasTriggers) yield* this.#inTransaction(plan.subscription, nothing, events);
    }
    return this.#tag;
  }

  /** Carries out the statement, unless it needs the publisher. It then leaves its plan in `remote`. */
  *#writeIfLocal(
    editor: SchemaEditor,
    remote: { plan?: SubscriptionPlan | undefined },
  ): Steps<void> {
    remote.plan = undefined;
    const plan = yield* planSubscription(editor, this.#ports, this.#statement);
    if (plan?.kind === 'write') yield* writeSubscription(editor, plan.subscription);
    else if (plan?.kind === 'drop' && plan.subscription.slotName === undefined)
      yield* SUBSCRIPTION_KIND.drop(editor, plan.subscription, () => false);
    else remote.plan = plan;
  }

  *#refresh(
    publisher: PublisherCommands,
    { subscription, copiesData, createsSlot }: Extract<SubscriptionPlan, { kind: 'refresh' }>,
  ): Steps<void> {
    const missing = yield* wait(publisher.missingPublications(subscription.publications));
    if (missing.length > 0) {
      const list = missing.map((name) => `"${name}"`).join(', ');
      const subject = missing.length === 1 ? `publication ${list} does` : `publications ${list} do`;
      this.#notice('WARNING', SQLSTATE.UNDEFINED_OBJECT, `${subject} not exist on the publisher`);
    }
    const names = yield* wait(publisher.tables(subscription.publications));
    if (subscription.isEnabled) {
      const slots = yield* wait(slotsIn(this.#ctx.shared, subscription.database, this.#ctx.signal));
      const refusal = yield* wait(twoWayError(publisher, slots, names));
      if (refusal !== undefined) throw refusal;
    }
    const write = (): Steps<void> =>
      this.#inTransaction(
        subscription,
        function* (editor, current) {
          const tableIds = yield* targetTables(editor, names);
          const oid = yield* writeSubscription(editor, current);
          yield* writeSubscribedTables(editor, oid, { tableIds, copiesData });
        },
        this.#events,
      );
    if (!createsSlot) return yield* write();
    yield* this.#inTransaction(subscription, function* (editor) {
      yield* targetTables(editor, names);
    });
    yield* this.#withNewSlot(publisher, subscription, write);
  }

  /** Creates the slot and calls `write`. If either fails, it drops the slot. */
  *#withNewSlot(
    publisher: PublisherCommands,
    subscription: Subscription,
    write: () => Steps<void>,
  ): Steps<void> {
    const slot = must(subscription.slotName);
    checkSlotName(slot);
    if (yield* wait(publisher.hasSlot(slot))) throw slotExists(slot);
    const processId = yield* wait(publisher.processId());
    let isCreated = false;
    try {
      yield* wait(publisher.createSlot(slot));
      isCreated = true;
      yield* write();
    } catch (error) {
      const code = error instanceof SqlError ? error.code : undefined;
      // If the publisher has refused the command, a slot of this name can only be that of another client.
      const mayExist =
        isCreated || this.#ctx.signal.aborted || code === SQLSTATE.CONNECTION_FAILURE;
      // After an ambiguous commit, the subscription may exist and need its slot.
      const isAmbiguous = error instanceof QuorateError && error.ambiguous;
      if (isAmbiguous || (mayExist && !(yield* wait(this.#dropNewSlot(subscription, processId))))) {
        const message = `replication slot "${slot}" may remain on the publisher`;
        const hint =
          'Unless the subscription exists, drop it there with pg_drop_replication_slot().';
        this.#notice('WARNING', SQLSTATE.WARNING, message, hint);
      }
      throw error;
    }
    this.#notice('NOTICE', '00000', `created replication slot "${slot}" on publisher`);
  }

  /** Returns whether the slot is gone. It has its own connection, because a cancellation closes the statement's. */
  async #dropNewSlot(subscription: Subscription, processId: number): Promise<boolean> {
    const { shared, roles } = this.#ctx;
    const slot = must(subscription.slotName);
    const abort = new AbortController();
    const timer = shared.env.scheduler.after(CLEAN_UP_MS, () => abort.abort());
    let publisher: PublisherCommands | undefined;
    try {
      publisher = await PublisherCommands.connect(shared, subscription, {
        roles,
        signal: abort.signal,
      });
      await publisher.interruptCreation(slot, processId);
      await publisher.dropSlot(slot);
      return true;
    } catch (error) {
      return error instanceof SqlError && error.sqlState === SQLSTATE.UNDEFINED_OBJECT;
    } finally {
      timer.cancel();
      publisher?.close();
    }
  }

  *#drop(subscription: Subscription): Steps<void> {
    const slot = must(subscription.slotName);
    const outcome = { isDisabled: false };
    const purpose = `connect to publisher when attempting to drop replication slot "${slot}"`;
    try {
      yield* this.#withPublisher(
        subscription,
        (each) => this.#dropSlot(each, subscription, outcome),
        purpose,
      );
    } catch (error) {
      if (!(error instanceof SqlError) || this.#ctx.signal.aborted) throw error;
      const alter = `ALTER SUBSCRIPTION ${quoteIdentifier(subscription.name)}`;
      throw error.with({
        detail: outcome.isDisabled ? 'The subscription has been disabled.' : error.detail,
        hint:
          `To drop the subscription without its slot, run ${alter} DISABLE and ${alter} SET (slot_name = NONE) ` +
          'first. If the slot exists, then drop it on the publisher with pg_drop_replication_slot().',
      });
    }
    this.#notice('NOTICE', '00000', `dropped replication slot "${slot}" on publisher`);
    yield* this.#inTransaction(
      subscription,
      (editor, current) => SUBSCRIPTION_KIND.drop(editor, current, () => false),
      this.#events,
    );
  }

  *#dropSlot(
    publisher: PublisherCommands,
    subscription: Subscription,
    outcome: { isDisabled: boolean },
  ): Steps<void> {
    const slot = must(subscription.slotName);
    // The worker must release the slot first.
    if (subscription.isEnabled && (yield* wait(publisher.hasSlot(slot)))) {
      yield* this.#inTransaction(subscription, function* (editor, current) {
        yield* writeSubscription(editor, { ...current, isEnabled: false });
      });
      outcome.isDisabled = true;
    }
    yield* wait(publisher.dropSlot(slot));
  }

  *#withPublisher(
    subscription: Subscription,
    work: (publisher: PublisherCommands) => Steps<void>,
    purpose?: string,
  ): Steps<void> {
    const ctx = this.#ctx;
    const publisher = yield* wait(
      PublisherCommands.connect(ctx.shared, subscription, ctx, purpose),
    );
    try {
      yield* work(publisher);
    } finally {
      publisher.close();
    }
  }

  /** Repeats the statement's checks and calls `work`, provided that the publisher's answers still apply. */
  *#inTransaction(
    asked: Subscription,
    work: (editor: SchemaEditor, current: Subscription) => Steps<void>,
    events?: DdlEvents,
  ): Steps<void> {
    const [ports, statement] = [this.#ports, this.#statement];
    const apply = function* (editor: SchemaEditor): Steps<void> {
      const current = (yield* planSubscription(editor, ports, statement))?.subscription;
      if (current === undefined) return;
      if (sourceOf(current) !== sourceOf(asked))
        throw serializationFailure(`Subscription "${asked.name}" was changed concurrently.`);
      yield* work(editor, current);
    };
    const run = this.#hasOwnTransactions ? runInOwnTransaction : runSchemaChange;
    yield* run(this.#ctx, this.#job, this.#mode, { tag: this.#tag, apply, events });
  }

  #notice(
    severity: 'NOTICE' | 'WARNING',
    sqlState: SqlState | '00000',
    message: string,
    hint?: string,
  ): void {
    this.#ctx.notice(this.#mode.sink, { severity, sqlState, message, ...(hint && { hint }) });
  }
}

function sourceOf({ oid, connection, slotName, publications }: Subscription): string {
  return JSON.stringify([oid, connection, slotName, publications]);
}

function slotExists(slot: string): SqlError {
  const message = `could not create replication slot "${slot}": replication slot "${slot}" already exists`;
  return new SqlError(SQLSTATE.DUPLICATE_OBJECT, message, {
    hint: 'Choose another slot_name, or use the existing slot with create_slot = false.',
  });
}
