/** Lets the simulator use the key-value client of one node, until that node stops or fails to answer. */
import type { KvClient } from '../../../../base/kv/kv-client.ts';
import type { SessionTxn } from '../../../../base/kv/kv-txn.ts';
import { KvError } from '../../../../base/kv/kv-errors.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { ConnectionLost } from '../client.ts';
import type { Machine } from '../cluster.ts';
import type { SimProcess, SimWorld } from '../world.ts';

const ANSWER_MAX_MS = 6000;

export class NodeVisit {
  readonly kv: KvClient;
  /** While this returns true, a call waits for as long as the node lives. */
  keepsWaiting = (): boolean => false;
  readonly #world: SimWorld;
  readonly #machine: Machine;
  readonly #process: SimProcess;
  readonly #ending = new AbortController();

  /** Runs `work` at a node. Returns early if the node is lost or cannot serve it. Throws every other error. */
  static async run(
    world: SimWorld,
    machine: Machine | undefined,
    work: (visit: NodeVisit) => Promise<void>,
  ): Promise<void> {
    const { node, process, sessions } = machine ?? {};
    if (
      !machine ||
      node?.acceptsClients !== true ||
      process === undefined ||
      sessions === undefined
    )
      return;
    const visit = new NodeVisit(world, machine, node.kv, process);
    const end = (): void => visit.#ending.abort();
    process.onLeave.add(end);
    try {
      await work(visit);
    } catch (error) {
      const isTransient = error instanceof KvError && error.code !== 'too_old';
      if (!isTransient && !(error instanceof ConnectionLost)) throw error;
    } finally {
      process.onLeave.delete(end);
      process.run(end);
    }
  }

  private constructor(world: SimWorld, machine: Machine, kv: KvClient, process: SimProcess) {
    this.#world = world;
    this.#machine = machine;
    this.kv = kv;
    this.#process = process;
  }

  /** Aborted when the visit ends, which closes its feeds. */
  get signal(): AbortSignal {
    return this.#ending.signal;
  }

  /** Calls into the node's process. Throws `ConnectionLost` if the node dies or does not answer. */
  async call<T>(action: () => Promise<T>): Promise<T> {
    const lost = (): Error => new ConnectionLost(`node ${this.#machine.id} did not answer`);
    if (this.#hasEnded()) throw lost();
    try {
      return await new Promise<T>((resolve, reject) => {
        const giveUp = (): void => {
          if (this.#hasEnded() || !this.keepsWaiting()) reject(lost());
          else timeout = this.#world.after(ANSWER_MAX_MS, giveUp);
        };
        let timeout = this.#world.after(ANSWER_MAX_MS, giveUp);
        this.#process.run(() => {
          action()
            .then(resolve, reject)
            .finally(() => (timeout.fn = undefined));
        });
      });
    } catch (error) {
      throw this.#hasEnded() ? lost() : error;
    }
  }

  #hasEnded(): boolean {
    return !this.#process.isAlive || this.signal.aborted;
  }

  inTransaction<T>(work: (txn: SessionTxn) => Promise<T>, asOf?: Timestamp): Promise<T> {
    return this.call(async () => {
      const txn = this.kv.begin({ txnMaxBytes: 1000, signal: this.signal, asOf });
      try {
        return await work(txn);
      } finally {
        txn.rollback();
      }
    });
  }
}
