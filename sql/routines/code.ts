/** A routine as instructions in a row. Conditions and loops are jumps; what a jump leaves is closed by its depth. */
import type { Activation } from './activation.ts';

export interface Instruction {
  readonly run: (activation: Activation) => void;
  /** For the context of errors: `line 3 at RETURN`. */
  readonly place: string;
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
  readonly instructions: Instruction[] = [];
  /** Of what is emitted now. */
  place = '';
  depth = 0;

  emit(run: Instruction['run']): void {
    this.instructions.push({ run, place: this.place });
  }

  address(): Address {
    return new Address(this.depth);
  }

  /** What is emitted next is there. */
  mark(address: Address): Address {
    address.at = this.instructions.length;
    return address;
  }

  jump(to: Address): void {
    this.emit((activation) => activation.jump(to));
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
}
