/** A routine as instructions in a row. Conditions and loops are jumps; what a jump leaves is closed by its depth. */
import type { Activation } from './activation.ts';
import type { Variables } from '../binder/variables.ts';

export interface Instruction {
  readonly run: (activation: Activation) => void;
  /** For the context of errors: `line 3 at RETURN`. */
  readonly place: string;
  /** Where it goes on unless it jumps: behind the jumps that follow it. */
  readonly next: number;
}

interface Emitted extends Omit<Instruction, 'next'> {
  /** Of a jump that leaves nothing open. */
  readonly to?: Address | undefined;
}

/** Where a jump leads; known once the code has come there. */
export class Address {
  at = -1;
  /** How many loops, subtransactions and handlers are open there. */
  readonly depth: number;

  constructor(depth: number) {
    this.depth = depth;
  }
}

export class Code {
  readonly #emitted: Emitted[] = [];
  /** Of what is emitted now. */
  place = '';
  depth = 0;

  emit(run: Instruction['run']): void {
    this.#emitted.push({ run, place: this.place });
  }

  address(): Address {
    return new Address(this.depth);
  }

  /** What is emitted next is there. */
  mark(address: Address): Address {
    address.at = this.#emitted.length;
    return address;
  }

  jump(to: Address): void {
    const run: Instruction['run'] = (activation) => activation.jump(to);
    this.#emitted.push({ run, place: this.place, to: to.depth === this.depth ? to : undefined });
  }

  /** When all addresses are known. */
  finish(): readonly Instruction[] {
    return this.#emitted.map(({ run, place }, at) => {
      let next = at + 1;
      // NB: no loop is of jumps alone, since each has an instruction that asks whether it goes on.
      for (let to = this.#emitted[next]?.to; to !== undefined; to = this.#emitted[next]?.to)
        next = to.at;
      return { run, place, next };
    });
  }

  /** The instruction before has opened something, which stays open while what `emit` emits runs. */
  within(emit: (depth: number) => void): void {
    emit(this.depth++);
    this.depth--;
  }
}

export interface Program {
  readonly instructions: readonly Instruction[];
  readonly slotCount: number;
  /** `PL/pgSQL function f(integer)` */
  readonly title: string;
  readonly namesIn?: Variables['namesIn'];
}
