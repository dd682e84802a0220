/** One call of a routine: its variables, where it stands, and what it has open. */
import { must } from '../../src/base/assert.ts';
import type { Steps } from '../../src/base/steps.ts';
import type { Frame } from '../compile/frame.ts';
import { frameOf } from '../compile/row-expressions.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Datum } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';
import { TEXT } from '../types/sql-type.ts';
import type { Address, Program } from './code.ts';
import type { HeldBytes, RoutineHost, Subtransaction } from './host.ts';

/** A loop, a subtransaction or a handler. */
export interface Open {
  close?(): void;
  /** The transaction is about to end. */
  readonly hold?: (() => Steps<void>) | undefined;
}

export interface Catch {
  /** SQLSTATEs, classes of them, and `others`. */
  readonly conditions: readonly string[];
  readonly address: Address;
}

/** The part of a block that its handlers are for. */
export class Guarded implements Open {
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

export class Handling implements Open {
  readonly error: SqlError;

  constructor(error: SqlError) {
    this.error = error;
  }

  close(): void {
    // Its subtransaction has ended already.
  }
}

/** Smaller values are not worth counting. */
const COUNTED_BYTES = 16_384;

export class Activation {
  readonly host: RoutineHost;
  /** By slot. */
  readonly values: Datum[];
  /** That of a `record` is the one of its value. */
  readonly types: SqlType[];
  /** Another object whenever one of them changes. */
  typing: object = {};
  readonly declaredTypes: SqlType[];
  readonly resultType: SqlType;
  readonly open: Open[] = [];
  /** Of a function that gives rows. */
  readonly rows: Datum[] = [];
  result: Datum = null;
  /** Of the last statement. */
  rowCount = 0;
  mayCommit = false;
  /** Of its arguments; its variables have it too. */
  collation: SqlType['collation'];
  /** The slots of transition tables, by their names. */
  tables: ReadonlyMap<string, number> | undefined;
  /** For the context of errors: what the instruction is at. */
  doing: string | undefined;
  readonly #program: Program;
  #at = 0;
  #next = 0;
  #frame: Frame | undefined;
  #held: HeldBytes | undefined;
  /** What is counted of each slot. */
  #heldBytes: number[] | undefined;
  /** By slot: the elements of an array that nobody else has. */
  #own: (Datum[] | undefined)[] | undefined;
  /** An error that is raised again has its context. */
  #raisedAgain: SqlError | undefined;

  constructor(host: RoutineHost, program: Program, resultType: SqlType) {
    this.host = host;
    this.#program = program;
    this.resultType = resultType;
    this.values = new Array<Datum>(program.slotCount).fill(null);
    this.types = new Array<SqlType>(program.slotCount).fill(TEXT);
    this.declaredTypes = this.types.slice();
  }

  get namesIn(): Program['namesIn'] {
    return this.#program.namesIn;
  }

  /** In which expressions see the variables as parameters. */
  get frame(): Frame {
    const { evalContext } = this.host;
    if (this.#frame?.ctx !== evalContext) this.#frame = frameOf(evalContext, this.values);
    return this.#frame;
  }

  /** `PL/pgSQL function f() line 3 at RETURN` */
  get place(): string {
    const { title, instructions } = this.#program;
    return `${title} ${instructions[this.#at]?.place ?? ''}`.trimEnd();
  }

  declare(slot: number, type: SqlType, value: Datum): void {
    this.declaredTypes[slot] = type;
    this.store(slot, type, value);
  }

  /** The same for a value that its caller holds anyway. */
  given(slot: number, type: SqlType, value: Datum): void {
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
    const before = this.#heldBytes?.[slot] ?? 0;
    if (bytes < COUNTED_BYTES || bytes <= before) return;
    (this.#heldBytes ??= [])[slot] = bytes;
    (this.#held ??= this.host.heldBytes()).add(bytes - before);
  }

  /** Those of the array in a slot, to be changed: a copy, unless they are one already. */
  ownElements(slot: number, elements: readonly Datum[]): Datum[] {
    const own = (this.#own ??= []);
    if (own[slot] !== elements) own[slot] = elements.slice();
    return own[slot];
  }

  /** Somebody may keep what these variables have, or all. */
  share(slots?: readonly number[]): void {
    if (this.#own === undefined) return;
    if (slots === undefined) this.#own = undefined;
    else for (const slot of slots) this.#own[slot] = undefined;
  }

  countElement(element: Datum, replaced: Datum | undefined): void {
    const more =
      this.host.bytesOf(element) - (replaced === undefined ? 0 : this.host.bytesOf(replaced));
    (this.#held ??= this.host.heldBytes()).add(more);
  }

  addRow(value: Datum): void {
    (this.#held ??= this.host.heldBytes()).add(this.host.bytesOf(value));
    this.rows.push(value);
  }

  jump({ at, depth }: Address): void {
    if (this.open.length > depth) this.#closeFrom(depth);
    this.#next = at;
  }

  /** The error that the innermost handler around has caught. */
  get handled(): SqlError | undefined {
    return this.open.findLast((each) => each instanceof Handling)?.error;
  }

  raiseAgain(error: SqlError): never {
    this.#raisedAgain = error;
    throw error;
  }

  get isInSubtransaction(): boolean {
    return this.open.some((each) => each instanceof Guarded);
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
      this.#held?.reset();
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

  /** Goes on in the handler that is for the error, or throws it. */
  #recover(error: unknown): void {
    const failure = this.host.catchable(error);
    for (let depth = this.open.length - 1; failure !== undefined && depth >= 0; depth--) {
      const guarded = this.open[depth];
      if (!(guarded instanceof Guarded)) continue;
      const found = guarded.catches.find(({ conditions }) => {
        return conditions.some((condition) => isOf(failure.sqlState, condition));
      });
      if (found === undefined) continue;
      this.#closeFrom(depth + 1);
      guarded.subtransaction.rollback();
      this.open[depth] = new Handling(failure);
      this.#at = found.address.at;
      return;
    }
    throw error;
  }

  #closeFrom(depth: number): void {
    while (this.open.length > depth) must(this.open.pop()).close?.();
  }
}

function isOf(sqlState: string, condition: string): boolean {
  if (condition === 'others') {
    return sqlState !== SQLSTATE.ASSERT_FAILURE && sqlState !== SQLSTATE.QUERY_CANCELED;
  }
  const isClass = condition.endsWith('000');
  return isClass ? sqlState.startsWith(condition.slice(0, 2)) : sqlState === condition;
}
