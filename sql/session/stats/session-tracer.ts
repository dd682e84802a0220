/**
 * Traces a session's transactions while `transaction_trace` is on. It keeps at most two traces, both charged to the
 * session's memory: that of the running transaction, and the last finished one. A transaction that has only changed
 * settings or read the trace does not replace the last one.
 */
import { cancellationOf } from '../../../base/cancellation.ts';
import { Meter } from '../../../base/meter.ts';
import { Trace, type TraceEvent } from '../../../base/trace.ts';
import { shortenStatement } from '../../../base/shorten-statement.ts';
import { describeCondition } from '../../errors/condition-names.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { ParsedStatement } from '../../parser/ast/ast-statement.ts';
import { conflictCauseOf, readerOf, type ConflictCause } from '../conflicts/conflict-site.ts';
import type { SharedState } from '../node/shared-state.ts';
import type { Settings } from '../settings/settings.ts';
import type { SessionMemory } from '../state/session-memory.ts';
import type { StatementTraits } from '../statements/statement-traits.ts';
import { LockView } from '../../activity/lock-view.ts';
import { allNodes } from '../../activity/peer-sessions.ts';

const TEXT_MAX = 256;

const CAUSES: Record<ConflictCause, string | undefined> = {
  data: 'another transaction changed data',
  catalog: 'another transaction changed the schema',
  'leader change': 'a leader changed or did not answer',
  other: undefined,
};

interface TracerContext {
  readonly block: object | undefined;
  readonly signal: AbortSignal;
  readonly keptMemory: SessionMemory;
  readonly settings: Pick<Settings, 'config'>;
  readonly shared: Pick<SharedState, 'env' | 'kv' | 'sessions' | 'statementCounts'>;
}

interface FinishedTrace {
  readonly trace: Trace;
  /** The roles that ran its statements. */
  readonly roles: ReadonlySet<number>;
}

export class SessionTracer {
  /** The trace of the running transaction. */
  trace: Trace | undefined;
  /** True if the next statement belongs to the same trace, because it is a retry or was sent in the same batch. */
  continues = false;
  readonly #ctx: TracerContext;
  #last: FinishedTrace | undefined;
  #roles = new Set<number>();
  #isWorthKeeping = false;
  #statement: { readonly event: TraceEvent | undefined; usesData: boolean } | undefined;

  constructor(ctx: TracerContext) {
    this.#ctx = ctx;
  }

  beginStatement(text: string, parsed: ParsedStatement | undefined, traits: StatementTraits): void {
    this.endStatement(false);
    this.continues = false;
    const { settings, shared, keptMemory, signal } = this.#ctx;
    if (this.trace === undefined) {
      if (!settings.config.isTracing) return;
      this.trace = new Trace(shared.env.clock, keptMemory);
      this.trace.findSessions = async (ids) => new LockView(await allNodes(shared)).sessionsOf(ids);
      this.#roles = new Set();
      const meter = new Meter();
      meter.trace = this.trace;
      cancellationOf(signal).meter = meter;
    }
    this.#roles.add(settings.config.clientUser.oid);
    const detail = shortened(shared.statementCounts.names.of(text, parsed, undefined).text);
    this.#statement = {
      event: this.trace.add({ name: 'statement', detail }),
      usesData: !traits.keepsBlockFresh && !traits.isAllowedInFailedBlock,
    };
  }

  /** Also ends the trace if the transaction is over. After COMMIT AND CHAIN, only `endsBlock` shows that. */
  endStatement(endsBlock: boolean): void {
    const { trace } = this;
    if (trace === undefined) return;
    trace.finish(this.#statement?.event);
    this.#isWorthKeeping ||= this.#statement?.usesData === true;
    this.#statement = undefined;
    if (this.continues || (this.#ctx.block !== undefined && !endsBlock)) return;
    if (this.#isWorthKeeping) {
      trace.end();
      this.#last?.trace.release();
      this.#last = { trace, roles: this.#roles };
    } else trace.release();
    this.#detach();
  }

  /** Records that work runs again because of `error`. The caller may finish the returned event. */
  noteRerun(name: 'restart' | 'retry' | 'replay', error: unknown): TraceEvent | undefined {
    if (name === 'retry') this.continues = true;
    const cause =
      CAUSES[conflictCauseOf(error)] ??
      (error instanceof SqlError ? conditionOf(error) : 'serialization conflict');
    const reader = readerOf(error);
    // The reader may have run before the trace began, under another role.
    if (reader !== undefined && this.trace !== undefined) this.#roles.add(reader.user.oid);
    const read = reader && this.#ctx.shared.statementCounts.names.ofText(reader.text).text;
    const detail = read === undefined ? cause : `${cause}, read by: ${shortened(read)}`;
    return this.trace?.add({ name, detail });
  }

  /** The message is left out, because it can contain row data. */
  noteError(error: unknown): void {
    this.continues = false;
    this.trace?.add({ name: 'error', detail: conditionOf(error) });
  }

  readLast(): FinishedTrace | undefined {
    if (this.#statement !== undefined) this.#statement.usesData = false;
    return this.#last;
  }

  discard(): void {
    this.trace?.release();
    this.#last?.trace.release();
    this.#last = undefined;
    this.#detach();
  }

  #detach(): void {
    this.trace = this.#statement = undefined;
    this.#isWorthKeeping = false;
    cancellationOf(this.#ctx.signal).meter = undefined;
  }
}

/** The result is a copy, because a slice would keep the whole text in memory. */
function shortened(text: string): string {
  return Buffer.from(shortenStatement(text, TEXT_MAX)).toString();
}

function conditionOf(error: unknown): string {
  const state = error instanceof SqlError ? error.sqlState : SQLSTATE.INTERNAL_ERROR;
  return [state, describeCondition(state)].join(' ').trim();
}
