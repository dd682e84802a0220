/**
 * Fires the event triggers of one DDL statement, in the transaction that commits its change.
 *
 * An online schema change runs its statement in several transactions, and rolls back all but the last. The triggers
 * that precede the change fire in each of them, so that they can refuse it before any row is copied. Their writes
 * commit once, and only the first firing sends notices. A trigger with a lasting effect prevents further runs (TXN-25).
 */
import { must } from '../../../base/assert.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Descriptor } from '../../catalog/descriptors.ts';
import type { DdlEvent, EventTriggerDescriptor } from '../../catalog/event-triggers.ts';
import { DdlJournal, type WrittenDescriptor } from '../../ddl/ddl-journal.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { CatalogLookups } from '../../functions/catalog-lookups.ts';
import type { RewrittenTable, DdlEventData } from '../../functions/session-hooks.ts';
import { collectCommands } from '../../objects/event-trigger/collect-commands.ts';
import { firesEventTriggers } from '../../objects/event-trigger/command-tags.ts';
import type { Statement } from '../../parser/ast/ast-statement.ts';
import { sequenceNames } from '../catalog/sequence-names.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';
import type { SessionContext } from '../state/session-context.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';

/** The latest firing of `ddl_command_start`. */
interface Start {
  readonly block: TransactionBlock;
  /** The count of routines' writes before it, and the transaction's descriptors after it. */
  readonly writeCount: number;
  readonly changes: readonly Descriptor[];
}

export class DdlEvents {
  /** The journal of the statement's latest run. Undefined if the statement has no triggers. */
  journal: DdlJournal | undefined;
  readonly #ctx: SessionContext;
  readonly #statement: Statement;
  readonly #tag: string;
  /** The events that have fired in any run, each with its table if it has one. */
  readonly #fired = new Set<string>();
  #started: Start | undefined;
  #hasLastingEffects = false;
  /** True if this run has taken the absence of triggers from the node's cache. */
  #isPresumed = false;

  constructor(ctx: SessionContext, statement: Statement, tag: string) {
    this.#ctx = ctx;
    this.#statement = statement;
    this.#tag = tag;
  }

  get mayRunAgain(): boolean {
    return !this.#hasLastingEffects;
  }

  /** Whether a trigger has changed the table or its rows in this transaction. An online copy would lack that. */
  hasChanged(tableId: number): boolean {
    if (this.#started === undefined) return false;
    const { changes, writeCount } = this.#started;
    return (
      changes.some(({ id }) => id === tableId) || this.#ctx.triggers.hasWritten(tableId, writeCount)
    );
  }

  /** Begins a run or a restart. Returns false if the caller must call `start` first, outside the restartable work. */
  *begin(): Steps<boolean> {
    const ctx = this.#ctx;
    this.#isPresumed =
      ctx.shared.catalogCache.lacksEventTriggers && !must(ctx.block).catalog.hasChanged;
    const triggers = this.#isPresumed ? [] : yield* this.#triggers();
    this.journal = undefined;
    if (triggers.length === 0) return true;
    if (this.#started?.block !== ctx.block) return false;
    const { writes } = (this.journal = new DdlJournal({
      names: triggers.some(({ event }) => event === 'sql_drop')
        ? () => currentNames(ctx)
        : undefined,
      beforeRewrite: (table): Steps<void> => this.#beforeRewrite(table, writes),
    }));
    return true;
  }

  *start(): Steps<void> {
    const block = must(this.#ctx.block);
    const { writeCount } = this.#ctx.triggers;
    yield* this.#fire('ddl_command_start', { commands: [] });
    this.#started = { block, writeCount, changes: block.catalog.mark().changes };
  }

  *apply(editor: SchemaEditor, change: () => Steps<void>): Steps<void> {
    yield* collectCommands(editor, this.#statement, this.#tag, change);
    // DDL on temporary objects sends no request. Any other change verifies the cache, and restarts if it was stale.
    if (this.#isPresumed && editor.catalog.hasChanged && (yield* this.#triggers()).length > 0)
      throw new KvError('snapshot_moved', 'another transaction created an event trigger');
  }

  /** Fires the triggers that follow the change. It does nothing if they have fired for the latest run. */
  *end(): Steps<void> {
    if (this.journal === undefined) return;
    const { commands, dropped } = this.journal;
    this.journal = undefined;
    if (dropped.length > 0)
      yield* this.#fire('sql_drop', { commands, dropped: dropped.toReversed() });
    yield* this.#fire('ddl_command_end', { commands });
  }

  /** The statement is half done at this point, so the triggers must not write to the tables that it changes. */
  *#beforeRewrite(rewrite: RewrittenTable, writes: readonly WrittenDescriptor[]): Steps<void> {
    const { triggers } = this.#ctx;
    const { writeCount } = triggers;
    yield* this.#fire('table_rewrite', { commands: [], rewrite });
    const changing = [rewrite.tableId, ...writes.map(({ after }) => after.id)];
    if (!changing.some((id) => triggers.hasWritten(id, writeCount))) return;
    const message = 'a table_rewrite event trigger cannot write to a table that is being altered';
    throw new SqlError(SQLSTATE.OBJECT_IN_USE, message, {
      hint: 'Use the event ddl_command_end instead.',
    });
  }

  *#fire(event: DdlEvent, data: DdlEventData): Steps<void> {
    const ctx = this.#ctx;
    const triggers = (yield* this.#triggers()).filter((each) => each.event === event);
    if (triggers.length === 0) return;
    const key = `${event} ${data.rewrite?.tableId}`;
    const firing = { ...data, event, tag: this.#tag, isRepeated: this.#fired.has(key) };
    this.#fired.add(key);
    const effects = ctx.effects.mark();
    try {
      for (const { routineId } of triggers) {
        const routine = yield* must(ctx.block).catalog.descriptorInTxn(routineId);
        // An earlier trigger may have dropped the function, and this trigger with it.
        if (routine?.kind !== 'routine') continue;
        ctx.sequences.begin(sequenceNames(ctx));
        yield* ctx.routines.runEventTrigger(routine, firing);
        // The statement may go on to alter the sequences.
        if (ctx.sequences.isInUse) yield* ctx.sequences.end();
      }
    } finally {
      this.#hasLastingEffects ||= !ctx.effects.canRewind(effects, 'retry');
      // A restart of the statement must not release the advisory locks that the triggers have taken.
      ctx.advisory.beginStatement();
    }
  }

  *#triggers(): Steps<EventTriggerDescriptor[]> {
    const { block, settings } = this.#ctx;
    const tag = this.#tag;
    if (!firesEventTriggers(this.#statement, tag) || settings.show('event_triggers') === 'off')
      return [];
    const role = settings.config.isReplica ? 'replica' : 'origin';
    const isImplied = tag !== 'REINDEX' || Number(settings.show('server_version_num')) >= 170_000;
    return (yield* must(block).catalog.eventTriggers()).filter(
      ({ firing, tags }) =>
        (firing === 'always' || firing === role) && (tags?.includes(tag) ?? isImplied),
    );
  }
}

function* currentNames(ctx: SessionContext): Steps<CatalogLookups> {
  const evalContext = new SessionEvalContext(ctx);
  yield* evalContext.findObjects();
  return evalContext.objectNames;
}
