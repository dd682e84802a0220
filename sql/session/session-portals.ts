/**
 * The portals of a session by name: those that its client has bound, and its cursors. Most end with their transaction; a
 * cursor WITH HOLD outlives it, once its rows are in memory. Numbered in the order in which they were made, so that a
 * savepoint is a number.
 */
import { ChurnMap } from '../../src/base/churn-map.ts';
import type { Steps } from '../../src/base/steps.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { NamedTable } from '../functions/eval-context.ts';
import type { Datum } from '../types/datum.ts';
import type { MemoryPorts } from '../exec/memory-budget.ts';
import { MemoryBudget } from '../exec/memory-budget.ts';
import type { Portal } from './run/portal.ts';
import { rowBytes } from '../types/datum-size.ts';
import type { SessionMemory } from './session-memory.ts';

const PORTALS_MAX = 1000;
/** For its operators, which count their rows themselves. */
const PORTAL_BYTES = 4096;

export class SessionPortals {
  readonly #byName = new ChurnMap<string, Portal>();
  readonly #numbers = new Map<Portal, number>();
  #last = 0;
  #budget: MemoryBudget | undefined;
  readonly #memory: SessionMemory;

  constructor(memory: SessionMemory) {
    this.#memory = memory;
  }

  get size(): number {
    return this.#byName.size;
  }

  get(name: string): Portal | undefined {
    return this.#byName.get(name);
  }

  mustGet(name: string): Portal {
    const portal = this.#byName.get(name);
    if (portal !== undefined) return portal;
    throw new SqlError(SQLSTATE.INVALID_CURSOR_NAME, `cursor "${name}" does not exist`);
  }

  /** For WHERE CURRENT OF: the key of the table's row that the cursor is on. */
  currentRow(name: string, table: NamedTable): readonly Datum[] {
    const { cursor, keys, isOfTransaction } = this.mustGet(name);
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
    const row = cursor?.current;
    if (row === undefined) throw fail('is not positioned on a row');
    return key.slots.map((slot) => row[slot] ?? null);
  }

  all(): IterableIterator<Portal> {
    return this.#byName.values();
  }

  /** The unnamed one is replaced. */
  add(portal: Portal): void {
    const { name } = portal;
    if (name === '') this.close('');
    this.checkNew(name);
    if (name !== '') this.#memory.mustTake(bytesOf(portal), 'a cursor');
    this.#byName.set(name, portal);
    if (portal.declared !== undefined) this.#numbers.set(portal, ++this.#last);
  }

  checkNew(name: string): void {
    if (this.#byName.has(name)) {
      throw new SqlError(SQLSTATE.DUPLICATE_CURSOR, `cursor "${name}" already exists`);
    }
    if (this.#byName.size >= PORTALS_MAX) {
      throw new SqlError(SQLSTATE.CONFIGURATION_LIMIT_EXCEEDED, 'too many portals');
    }
  }

  close(name: string): void {
    const portal = this.#byName.get(name);
    if (portal === undefined) return;
    portal.close();
    if (name !== '') this.#memory.giveBack(bytesOf(portal));
    this.#byName.delete(name);
    this.#numbers.delete(portal);
  }

  /** All but the one whose statement is running. */
  closeIdle(isWanted: (portal: Portal) => boolean = () => true): void {
    if (this.#byName.size === 0) return;
    for (const portal of [...this.#byName.values()]) {
      if (!portal.isRunning && isWanted(portal)) this.close(portal.name);
    }
  }

  closeAll(): void {
    for (const name of [...this.#byName.keys()]) this.close(name);
  }

  /** A mark for `closeSince`. */
  get count(): number {
    return this.#last;
  }

  /** The cursors that were declared since the mark. */
  closeSince(count: number): void {
    for (const [portal, number] of [...this.#numbers]) {
      if (number > count) this.close(portal.name);
    }
  }

  /** The transaction is about to commit: what outlives it has to be read. */
  *finishHeld(): Steps<void> {
    if (this.#numbers.size === 0) return;
    for (const portal of [...this.#numbers.keys()]) {
      if (portal.declared?.isHeld === true) yield* portal.cursor?.finish() ?? none();
    }
  }

  onCommitted(): void {
    for (const portal of this.#numbers.keys()) {
      if (portal.declared?.isHeld === true) portal.isOfTransaction = false;
    }
    this.closeIdle((portal) => portal.isOfTransaction);
  }

  /** What the cursors of this session may keep; a new value counts once they keep nothing. */
  budget(ports: MemoryPorts): MemoryBudget {
    if (this.#budget?.isEmpty !== false) this.#budget = new MemoryBudget('cursor', ports);
    return this.#budget;
  }
}

function bytesOf({ name, prepared, parameters }: Portal): number {
  return PORTAL_BYTES + name.length + prepared.text.length + rowBytes(parameters);
}

function* none(): Steps<void> {
  // It was never opened.
}
