/**
 * The activation record of one routine call: its variables, its program counter and its open loops, subtransactions and
 * handlers.
 */
import { must } from '../../base/assert.ts';
import type { Steps } from '../../base/steps.ts';
import { heapHasRoomFor } from '../../base/heap-gauge.ts';
import type { ScalarFrame } from '../compile/frame.ts';
import { frameOf } from '../compile/frame.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Datum } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';
import { TEXT } from '../types/sql-type.ts';
import type { Address, Program } from './code.ts';
import type { MemoryCharge, RoutineHost, Subtransaction } from './host.ts';
import { noteBytes } from '../../base/work-budget.ts';
import { threshold } from '../../base/thresholds.ts';

/** A loop, subtransaction or exception handler that the routine has entered and not yet left. */
export interface OpenConstruct {
  close?(): void;
  /** Called before COMMIT or ROLLBACK in the routine, so that a loop can read its remaining rows in advance. */
  readonly hold?: (() => Steps<void>) | undefined;
}

export interface Catch {
  /** The conditions that the handler catches: SQLSTATEs, SQLSTATE classes or `others`. */
  readonly conditions: readonly string[];
  readonly address: Address;
}

/** The part of a block that is protected by exception handlers. It runs in a subtransaction. */
export class GuardedBlock implements OpenConstruct {
  readonly subtransaction: Subtransaction;
  readonly catches: readonly Catch[];

  constructor(subtransaction: Subtransaction, catches: readonly Catch[]) {
    this.subtransaction = subtransaction;
    this.catches = catches;
  }

  close(): void {
    this.subtransaction.release();
  }
}

export class ActiveHandler implements OpenConstruct {
  readonly error: SqlError;

  constructor(error: SqlError) {
    this.error = error;
  }

  close(): void {
    // The block's subtransaction was already rolled back when the error was caught.
  }
}

interface OwnedElements {
  readonly elements: Datum[];
  /** The number of leading elements that the query of a FOR loop may still read. */
  frozenCount: number;
}

/** Variable values smaller than this size are not charged to the memory budget. */
const COUNTED_BYTES = threshold('activation.COUNTED_BYTES', 16_384, 4);
const REFERENCE_BYTES = 8;
const BEYOND_LATIN1 = /[\u0100-\uffff]/;

export class Activation {
  readonly host: RoutineHost;
  /** Variable values, by slot. */
  readonly values: Datum[];
  /** Current variable types, by slot. A `record` variable has the type of its current value. */
  readonly types: SqlType[];
  /** An identity token that is replaced whenever `store` changes an entry of `types`. */
  typing: object = {};
  readonly declaredTypes: SqlType[];
  readonly resultType: SqlType;
  readonly open: OpenConstruct[] = [];
  /** Rows collected so far by a set-returning function. */
  readonly rows: Datum[] = [];
  result: Datum = null;
  /** Number of rows that the last SQL statement processed. */
  rowCount = 0;
  mayCommit = false;
  /** The collation of the call's arguments. It is the default collation of the routine's variables. */
  collation: SqlType['collation'];
  /** The slots of a trigger's transition tables, by table name. */
  tables: ReadonlyMap<string, number> | undefined;
  /** An extra line for the error context that describes what the current instruction is doing. */
  doing: string | undefined;
  readonly #program: Program;
  #at = 0;
  #next = 0;
  #frame: ScalarFrame | undefined;
  #memory: MemoryCharge | undefined;
  /** Bytes charged to the memory budget, by slot. */
  #chargedBytes: number[] | undefined;
  /** By slot, the length of the last text that `#isFoundWide` has checked. */
  #checkedLengths: number[] | undefined;
  /** By slot, the array elements that only this variable references. They may be modified in place. */
  #ownedElements: (OwnedElements | undefined)[] | undefined;
  /** The error last re-raised by a bare RAISE. It already has its context, so none is added. */
  #raisedAgain: SqlError | undefined;

  constructor(host: RoutineHost, program: Program, resultType: SqlType) {
    this.host = host;
    this.#program = program;
    this.resultType = resultType;
    this.values = new Array<Datum>(program.slotCount);
    this.types = new Array<SqlType>(program.slotCount);
    // For a few slots, a loop is much faster than `fill`, which calls into V8's runtime.
    for (let slot = 0; slot < program.slotCount; slot++) {
      this.values[slot] = null;
      this.types[slot] = TEXT;
    }
    this.declaredTypes = this.types.slice();
  }

  get namesIn(): Program['namesIn'] {
    return this.#program.namesIn;
  }

  /** The frame in which expressions are evaluated. The routine's variables are its parameters. */
  get frame(): ScalarFrame {
    const { evalContext } = this.host;
    if (this.#frame?.ctx !== evalContext) this.#frame = frameOf(evalContext, this.values);
    return this.#frame;
  }

  /** The current location for error contexts, such as `PL/pgSQL function f() line 3 at RETURN`. */
  get place(): string {
    const { title, instructions } = this.#program;
    return `${title} ${instructions[this.#at]?.place ?? ''}`.trimEnd();
  }

  declare(slot: number, type: SqlType, value: Datum): void {
    this.declaredTypes[slot] = type;
    this.store(slot, type, value);
  }

  /**
   * Declares a variable without charging its value to the memory budget, because the caller keeps the value in memory
   * anyway.
   */
  declareBorrowed(slot: number, type: SqlType, value: Datum): void {
    this.declaredTypes[slot] = this.types[slot] = type;
    this.values[slot] = value;
  }

  store(slot: number, type: SqlType, value: Datum): void {
    if (this.types[slot] !== type) {
      this.types[slot] = type;
      this.typing = {};
    }
    this.values[slot] = value;
    if (typeof value === 'string' || typeof value === 'object') this.#count(slot, value);
  }

  #count(slot: number, value: Datum): void {
    const bytes = this.host.bytesOf(value);
    if (bytes < COUNTED_BYTES.value) return;
    this.#chargeUpTo(slot, bytes);
    if (typeof value === 'string' && this.#isFoundWide(slot, value))
      this.#chargeUpTo(slot, 2 * bytes);
  }

  #chargeUpTo(slot: number, bytes: number): void {
    const before = this.#chargedBytes?.[slot] ?? 0;
    if (bytes <= before) return;
    (this.#memory ??= this.host.newMemoryCharge()).add(bytes - before);
    (this.#chargedBytes ??= [])[slot] = bytes;
  }

  /**
   * Checks whether V8 needs two bytes per character of the text. The check copies a concatenated string, so a variable
   * that grows by appending is checked only each time that it has grown by a quarter.
   */
  #isFoundWide(slot: number, text: string): boolean {
    const { length } = text;
    const checked = (this.#checkedLengths ??= [])[slot] ?? 0;
    if (length > checked && length < checked * 1.25) return false;
    this.#checkedLengths[slot] = length;
    return heapHasRoomFor(2 * length) && BEYOND_LATIN1.test(text);
  }

  /**
   * Returns the elements of the array in `slot` for in-place modification from the offset `from` on. Copies them first
   * unless the variable already owns them (copy-on-write).
   */
  ownElements(slot: number, elements: readonly Datum[], from: number): Datum[] {
    const owned = (this.#ownedElements ??= []);
    const own = owned[slot];
    if (own?.elements === elements && from >= own.frozenCount) return own.elements;
    noteBytes(REFERENCE_BYTES * elements.length);
    return (owned[slot] = { elements: elements.slice(), frozenCount: 0 }).elements;
  }

  get ownsArrays(): boolean {
    return this.#ownedElements !== undefined;
  }

  /** Marks the present elements of the array in `slot` as shared. Appending to it still needs no copy. */
  freezeElements(slot: number): void {
    const own = this.#ownedElements?.[slot];
    if (own !== undefined) own.frozenCount = own.elements.length;
  }

  /**
   * Marks the arrays in `slots`, or in all slots, as shared. Other code may keep a reference to them, so the next
   * modification must copy.
   */
  share(slots?: readonly number[]): void {
    if (this.#ownedElements === undefined) return;
    if (slots === undefined) this.#ownedElements = undefined;
    else for (const slot of slots) this.#ownedElements[slot] = undefined;
  }

  countElement(element: Datum, replaced: Datum | undefined): void {
    const more =
      this.host.bytesOf(element) - (replaced === undefined ? 0 : this.host.bytesOf(replaced));
    (this.#memory ??= this.host.newMemoryCharge()).add(more);
  }

  addRow(value: Datum): void {
    (this.#memory ??= this.host.newMemoryCharge()).add(this.host.bytesOf(value));
    this.rows.push(value);
  }

  jump({ at, depth }: Address): void {
    if (this.open.length > depth) this.#closeFrom(depth);
    this.#next = at;
  }

  /** The error caught by the innermost running exception handler. */
  get handled(): SqlError | undefined {
    return this.open.findLast((each) => each instanceof ActiveHandler)?.error;
  }

  raiseAgain(error: SqlError): never {
    this.#raisedAgain = error;
    throw error;
  }

  get isInSubtransaction(): boolean {
    return this.open.some((each) => each instanceof GuardedBlock);
  }

  *run(): Steps<void> {
    try {
      for (;;) {
        try {
          yield* this.host.repeat(this.#step);
          return;
        } catch (error) {
          this.#recover(this.#withContext(error));
        }
      }
    } finally {
      this.#closeFrom(0);
      this.#memory?.reset();
    }
  }

  readonly #step = (): boolean => {
    const instruction = this.#program.instructions[this.#at];
    if (instruction === undefined) return false;
    this.#next = instruction.next;
    this.doing = undefined;
    instruction.run(this);
    this.#at = this.#next;
    return true;
  };

  #withContext(error: unknown): unknown {
    const failure = this.host.catchable(error) ?? error;
    if (!(failure instanceof SqlError) || failure === this.#raisedAgain) return failure;
    const lines = [failure.context, this.doing, this.place].filter((line) => line !== undefined);
    return failure.with({ context: lines.join('\n'), position: undefined });
  }

  /**
   * Rolls back to the innermost block that catches the error and continues in its handler. Rethrows the error if no
   * handler matches.
   */
  #recover(error: unknown): void {
    const failure = this.host.catchable(error);
    for (let depth = this.open.length - 1; failure !== undefined && depth >= 0; depth--) {
      const guarded = this.open[depth];
      if (!(guarded instanceof GuardedBlock)) continue;
      const found = guarded.catches.find(({ conditions }) => {
        return conditions.some((condition) => matchesCondition(failure.sqlState, condition));
      });
      if (found === undefined) continue;
      this.#closeFrom(depth + 1);
      guarded.subtransaction.rollback();
      this.open[depth] = new ActiveHandler(failure);
      this.#at = found.address.at;
      return;
    }
    throw error;
  }

  #closeFrom(depth: number): void {
    while (this.open.length > depth) must(this.open.pop()).close?.();
  }
}

function matchesCondition(sqlState: string, condition: string): boolean {
  if (condition === 'others') {
    return sqlState !== SQLSTATE.ASSERT_FAILURE && sqlState !== SQLSTATE.QUERY_CANCELED;
  }
  const isClass = condition.endsWith('000');
  return isClass ? sqlState.startsWith(condition.slice(0, 2)) : sqlState === condition;
}
