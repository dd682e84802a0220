/** An operator that is chosen when its first row is requested, by steps that may read other operators. */
import type { Steps } from '../../../base/steps.ts';
import type { Batch, ExecPorts, Operator, Visit } from '../operator.ts';
import { Yielder, visitRows } from '../operator.ts';
import type { Narrow } from '../vectors/selection.ts';

export class DeferredOperator implements Operator {
  readonly #choose: () => Steps<Operator>;
  readonly #ports: ExecPorts;
  readonly #owned: Pick<Operator, 'close'> | undefined;
  #chosen: Operator | undefined;

  /** `owned` is closed with this operator, whatever is chosen. */
  constructor(choose: () => Steps<Operator>, ports: ExecPorts, owned?: Pick<Operator, 'close'>) {
    this.#choose = choose;
    this.#ports = ports;
    this.#owned = owned;
  }

  *next(): Steps<Batch | undefined> {
    this.#chosen ??= yield* this.#choose();
    return yield* this.#chosen.next();
  }

  *visit(visit: Visit, first?: Narrow): Steps<void> {
    this.#chosen ??= yield* this.#choose();
    yield* visitRows(this.#chosen, visit, new Yielder(this.#ports), first);
  }

  close(): void {
    this.#chosen?.close();
    this.#owned?.close();
  }
}
