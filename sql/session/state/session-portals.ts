/**
 * The portals of a session by name, both those created by Bind and cursors. Most end with their transaction. A cursor
 * WITH HOLD outlives it, once its rows have been materialized. Cursors and key changes are numbered in one
 * sequence, so a savepoint only has to record a number.
 */
import { ChurnMap } from '../../../base/collections/churn-map.ts';
import type { Steps } from '../../../base/steps.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { NamedTable } from '../../functions/eval-context.ts';
import type { Datum } from '../../types/datum.ts';
import type { MemoryPorts } from '../../exec/memory-budget.ts';
import { MemoryBudget } from '../../exec/memory-budget.ts';
import type { Portal } from '../run/portal.ts';
import { rowBytes } from '../../types/datum-size.ts';
import type { SessionMemory } from './session-memory.ts';
import { NO_STEPS } from '../../../base/steps.ts';
import { must } from '../../../base/assert.ts';
import type { Key } from '../../../base/span.ts';
import { KeyChanges } from '../../exec/tables/key-changes.ts';

const PORTALS_MAX = 1000;
/** Estimated size of a portal's operators. They account for their rows separately. */
const PORTAL_BYTES = 4096;

export interface PortalsMark {
  /** The named portals that were open, each with its number of uses. */
  readonly uses: readonly (readonly [Portal, number])[];
  readonly generatedNames: number;
  /** The position in `keyChanges`. */
  readonly count: number;
}

const NO_CURSORS: PortalsMark = { uses: [], generatedNames: 0, count: Infinity };

export class SessionPortals {
  /** Nearly every statement replaces the unnamed portal, so it is kept outside the map. Only this class assigns it. */
  unnamed: Portal | undefined;
  readonly #byName = new ChurnMap<string, Portal>();
  readonly #numbers = new Map<Portal, number>();
  /** The memory charged for each named portal. A routine may later append to an array among the parameters. */
  readonly #chargedBytes = new Map<Portal, number>();
  readonly keyChanges = new KeyChanges();
  #generatedNames = 0;
  #budget: MemoryBudget | undefined;
  readonly #memory: SessionMemory;

  constructor(memory: SessionMemory) {
    this.#memory = memory;
  }

  get size(): number {
    return this.#byName.size + (this.unnamed === undefined ? 0 : 1);
  }

  get(name: string): Portal | undefined {
    return name === '' ? this.unnamed : this.#byName.get(name);
  }

  mustGet(name: string): Portal {
    const portal = this.get(name);
    if (portal !== undefined) return portal;
    throw new SqlError(SQLSTATE.INVALID_CURSOR_NAME, `cursor "${name}" does not exist`);
  }

  /** Returns a cursor that a statement is about to move or close. No rerun can undo that. */
  use(name: string): Portal {
    const portal = this.mustGet(name);
    portal.uses++;
    return portal;
  }

  /** Returns an unused name for a cursor that a routine opens. */
  generateName(): string {
    for (;;) {
      const name = `<unnamed portal ${++this.#generatedNames}>`;
      if (!this.#byName.has(name)) return name;
    }
  }

  mark(): PortalsMark {
    const hasNamed = this.#byName.size > 0;
    if (!hasNamed && this.#generatedNames === 0) return NO_CURSORS;
    const uses = hasNamed ? Array.from(this.all(), (each) => [each, each.uses] as const) : [];
    return { uses, generatedNames: this.#generatedNames, count: this.count };
  }

  /** A cursor that was opened after the mark does not matter, because the rollback closes it. */
  canRewind({ uses }: PortalsMark): boolean {
    return uses.every(([portal, count]) => portal.uses === count);
  }

  rewind({ generatedNames, count }: PortalsMark): void {
    this.keyChanges.rollbackTo(count);
    this.#generatedNames = generatedNames;
  }

  /**
   * Returns the key of the row of `table` that the cursor is on, for WHERE CURRENT OF. It is empty if the row has been
   * deleted. `wrote` tells whether the transaction may have written a key.
   */
  currentRow(
    name: string,
    table: NamedTable,
    wrote: (key: Key) => boolean,
    hasChangedSchema: boolean,
  ): readonly Datum[] {
    const portal = this.mustGet(name);
    const { cursor, keys, isOfTransaction } = portal;
    const fail = (what: string): SqlError =>
      new SqlError(SQLSTATE.INVALID_CURSOR_STATE, `cursor "${name}" ${what}`);
    if (!isOfTransaction) throw fail('is held from a previous transaction');
    const [key, other] = keys.filter(({ tableId }) => tableId === table.id);
    const isLocking = keys.some(({ isLocked }) => isLocked);
    if (isLocking && other !== undefined) {
      throw fail(`has multiple FOR UPDATE/SHARE references to table "${table.name}"`);
    }
    if (key === undefined) {
      throw fail(
        isLocking
          ? `does not have a FOR UPDATE/SHARE reference to table "${table.name}"`
          : `is not a simply updatable scan of table "${table.name}"`,
      );
    }
    // The key may now belong to another row. A rewrite by another transaction causes a conflict instead.
    if (hasChangedSchema && key.table.primary.id !== table.primaryId)
      throw fail(`was opened before table "${table.name}" was truncated or rewritten`);
    const row = cursor?.current;
    if (row === undefined) throw fail('is not positioned on a row');
    const read = key.slots.map((slot) => row[slot] ?? null);
    const now = this.keyChanges.follow(key.table, read, must(this.#numbers.get(portal)), wrote);
    if (now !== 'forgotten') return now === 'deleted' ? [] : now;
    const message = `cannot find the current row of cursor "${name}" after so many deletions and key changes`;
    const hint = 'Select the row by its primary key instead.';
    throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message, { hint });
  }

  *all(): IterableIterator<Portal> {
    if (this.unnamed !== undefined) yield this.unnamed;
    yield* this.#byName.values();
  }

  /** Adds a portal. An unnamed portal replaces the previous one. */
  add(portal: Portal): void {
    const { name } = portal;
    if (name === '' && this.unnamed !== undefined) this.#close(this.unnamed);
    else if (this.#byName.size > 0) this.checkNew(name);
    if (name === '') this.unnamed = portal;
    else {
      const bytes = bytesOf(portal);
      this.#memory.takeOrThrow(bytes, 'a cursor');
      this.#chargedBytes.set(portal, bytes);
      this.#byName.set(name, portal);
    }
    if (portal.declared !== undefined) this.#numbers.set(portal, ++this.keyChanges.position);
    if (portal.keys.length > 0) this.#watchKeys();
  }

  #watchKeys(): void {
    const cursors = this.#numbers.keys().filter(isOfTransaction);
    this.keyChanges.watch(
      new Set(cursors.flatMap(({ keys }) => keys.map(({ tableId }) => tableId))),
    );
  }

  checkNew(name: string): void {
    if (this.get(name) !== undefined) {
      throw new SqlError(SQLSTATE.DUPLICATE_CURSOR, `cursor "${name}" already exists`);
    }
    if (this.size >= PORTALS_MAX) {
      throw new SqlError(SQLSTATE.CONFIGURATION_LIMIT_EXCEEDED, 'too many portals', {
        hint: 'Close cursors and portals that are no longer needed.',
      });
    }
  }

  close(name: string): void {
    const portal = this.get(name);
    if (portal !== undefined) this.#close(portal);
  }

  #close(portal: Portal): void {
    portal.close();
    if (portal.name === '') this.unnamed = undefined;
    else {
      this.#memory.giveBack(this.#chargedBytes.get(portal) ?? 0);
      this.#chargedBytes.delete(portal);
      this.#byName.delete(portal.name);
    }
    if (portal.declared !== undefined) this.#numbers.delete(portal);
    if (portal.keys.length > 0) this.#watchKeys();
  }

  /** Closes the portals that match `isWanted`, except one that is running. */
  closeIdle(isWanted: (portal: Portal) => boolean = () => true): void {
    if (this.unnamed?.isRunning === false && isWanted(this.unnamed)) this.#close(this.unnamed);
    if (this.#byName.size === 0) return;
    for (const portal of this.#byName.values()) {
      if (!portal.isRunning && isWanted(portal)) this.close(portal.name);
    }
  }

  closeAll(): void {
    for (const { name } of [...this.all()]) this.close(name);
  }

  /** The number of the last cursor or key change, which serves as a mark for `closeSince`. */
  get count(): number {
    return this.keyChanges.position;
  }

  /** Closes the cursors that were declared since the mark `count`, and forgets the key changes since then. */
  closeSince(count: number): void {
    if (count >= this.count) return;
    this.keyChanges.rollbackTo(count);
    for (const [portal, number] of [...this.#numbers]) {
      if (number > count) this.close(portal.name);
    }
  }

  get hasDeclared(): boolean {
    return this.#numbers.size > 0;
  }

  get hasUnreadHeld(): boolean {
    return this.hasDeclared && this.#numbers.keys().some(isUnreadHeld);
  }

  /** Reads the remaining rows of all WITH HOLD cursors, before their transaction commits. */
  *finishHeld(): Steps<void> {
    for (const portal of [...this.#numbers.keys()]) {
      if (portal.declared?.isHeld === true) yield* portal.cursor?.finish() ?? NO_STEPS;
    }
  }

  /** Reads the remaining rows of a cursor, and detaches it from its transaction. */
  *hold(name: string): Steps<void> {
    const portal = this.get(name);
    if (portal?.cursor === undefined) return;
    yield* portal.cursor.finish();
    portal.isOfTransaction = false;
    // No mark is below 0, so `closeSince` skips it.
    this.#numbers.set(portal, 0);
    this.#watchKeys();
  }

  onCommitted(): void {
    if (this.#numbers.size > 0) {
      for (const portal of this.#numbers.keys())
        if (portal.declared?.isHeld === true) portal.isOfTransaction = false;
      this.#watchKeys();
    }
    this.closeIdle(isOfTransaction);
  }

  /**
   * Returns the memory budget that the session's cursors share. A changed limit takes effect once they keep no rows.
   */
  budget(ports: MemoryPorts): MemoryBudget {
    if (this.#budget?.isEmpty !== false) this.#budget = new MemoryBudget('cursor', ports);
    return this.#budget;
  }
}

export function isOfTransaction(portal: Portal): boolean {
  return portal.isOfTransaction;
}

function bytesOf({ name, prepared, parameters }: Portal): number {
  return PORTAL_BYTES + name.length + prepared.text.length + rowBytes(parameters.values);
}

function isUnreadHeld({ declared, cursor }: Portal): boolean {
  return declared?.isHeld === true && cursor?.isRead === false;
}
