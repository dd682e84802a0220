/**
 * Recognizes that a session's block repeats one that has failed on any connection (TXN-43).
 *
 * A block is known by two statements. Its *opening* is the first that scans a table or takes a lock that others want,
 * and lets the protection begin before both. A third run that held such a lock could form a cycle in its queue.
 * Many blocks may share an opening, or it may look up a new id, so the statement that conflicted counts too.
 */
import { crc32Text } from '../../../base/checksum.ts';
import { tableIdOf } from '../../../base/kv/keyspace.ts';
import { ReadConflict } from '../../../base/kv/kv-errors.ts';
import type { SharedState } from '../node/shared-state.ts';
import type { BoundParameters } from '../run/bound-parameters.ts';
import type { Settings } from '../settings/settings.ts';
import { BlockStatement } from './block-statement.ts';
import type { Failures, TicketKey } from './failed-blocks.ts';
import { type StatementIdentity, identifyingValues } from './statement-identity.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Only this many statements from the opening on keep their values. */
const STATEMENTS_MAX = threshold('repetitions.STATEMENTS_MAX', 32, 1);
const LOCKING = /advisory_(xact_)?lock|\bon\s+conflict\b/i;

export interface RepeatingSession {
  readonly shared: Pick<SharedState, 'catalogCache' | 'env' | 'failedBlocks' | 'kv'>;
  readonly options: { readonly processId: number };
  readonly settings: Settings;
}

function opens(statement: BlockStatement | undefined): boolean {
  if (statement === undefined) return false;
  return (statement.scans?.size ?? 0) > 0 || LOCKING.test(statement.text);
}

export class Repetitions {
  readonly #ctx: RepeatingSession;
  #first: BlockStatement | undefined;
  #opening: BlockStatement | undefined;
  /** The opening's search path. A failed commit has undone `SET LOCAL` by the time of the announcement. */
  #path: readonly string[] = [];
  #count = 0;
  /** Set if the node had tickets of the opening's group when it ran. */
  #candidate: { readonly group: string; readonly startMs: number } | undefined;
  /** The statements by which the block was recognized. A retry by the node takes no second ticket for them. */
  #matched: TicketKey[] | undefined;
  #announced = 0;

  constructor(ctx: RepeatingSession) {
    this.#ctx = ctx;
  }

  get isAfterOpening(): boolean {
    return this.#count > 1;
  }

  /** The rough identity of the block's first statement. */
  get beginning(): number | undefined {
    return this.#first && this.#identityOf(this.#first).rough;
  }

  /** Returns the failures of the block that the statement shows this one to repeat. */
  recognize(
    statement: BlockStatement,
    parameters: BoundParameters,
    isFirst: boolean,
  ): Failures | undefined {
    const { shared, settings } = this.#ctx;
    const { failedBlocks } = shared;
    const isOpening = isFirst || (this.#count <= 1 && !opens(this.#opening));
    if (isFirst) this.#first = statement;
    if (isOpening) {
      if (this.#opening !== undefined && this.#opening !== this.#first)
        this.#opening.values = undefined;
      this.#opening = statement;
      this.#path = settings.config.searchPath;
      this.#count = 0;
      this.#candidate = undefined;
    }
    if (++this.#count > STATEMENTS_MAX.value) return undefined;
    statement.values = identifyingValues(parameters);
    if (failedBlocks.isEmpty || (!isOpening && this.#candidate === undefined)) return undefined;
    const identity = this.#identityOf(statement);
    const group = this.#candidate?.group ?? this.#groupOf(statement, identity);
    if (!failedBlocks.hasGroup(group)) return undefined;
    this.#candidate ??= { group, startMs: shared.env.clock.monotonicMs() };
    const key = { group, statement: identity.exact };
    if (this.#matched?.some((each) => each.statement === key.statement) === true) return undefined;
    const failures = failedBlocks.take(key, this.#candidate.startMs, isOpening);
    if (failures !== undefined) (this.#matched ??= []).push(key);
    return failures;
  }

  /** Leaves the tickets of the block, which has failed with `cause` during the statement `running`. */
  announce(
    { count, failed }: Failures,
    cause: unknown,
    running: BlockStatement | undefined,
  ): Promise<unknown> | undefined {
    const { shared, options } = this.#ctx;
    if (this.#opening === undefined) return undefined;
    const opening = this.#identityOf(this.#opening);
    const group = this.#groupOf(this.#opening, opening);
    const sharing = new Map([[opening.exact, false]]);
    for (const { statement } of this.#matched ?? []) sharing.set(statement, false);
    const conflict = cause instanceof ReadConflict ? cause : undefined;
    const blamed = conflict?.statement ?? running;
    if (blamed instanceof BlockStatement && blamed.values !== undefined) {
      const { exact, determinesRows } = this.#identityOf(blamed);
      const tableId = conflict?.key === undefined ? undefined : tableIdOf(conflict.key);
      // TXN-47: a shared ticket makes new blocks wait, which a set mode rules out.
      const isAutomatic = tableId !== undefined && shared.kv.contention.isAutomatic(tableId);
      sharing.set(exact, determinesRows && isAutomatic);
    }
    const keys = Array.from(sharing, ([statement, isShared]) => ({ group, statement, isShared }));
    const id = `${options.processId} ${this.#announced++}`;
    return shared.failedBlocks.announce({ id, keys, count, failed });
  }

  endBlock(): void {
    this.#first = this.#opening = this.#matched = undefined;
    this.#count = 0;
  }

  #identityOf({ text, values = [] }: BlockStatement): StatementIdentity {
    const { failedBlocks, env } = this.#ctx.shared;
    return failedBlocks.identities.of(text, values, env.clock.wallMs());
  }

  #groupOf({ user }: BlockStatement, { rough }: StatementIdentity): string {
    const { database } = this.#ctx.shared.catalogCache;
    return `${database} ${user.oid} ${crc32Text(this.#path.join(), rough)}`;
  }
}
