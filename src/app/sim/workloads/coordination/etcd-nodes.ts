/** Runs etcd's services on every simulated node, and calls them without a socket. */
import { BOOTSTRAP } from '../../../../../sql/catalog/roles/roles-descriptor.ts';
import { KvError } from '../../../../../base/kv/kv-errors.ts';
import type { MaybePromise } from '../../../../../base/maybe-promise.ts';
import type { EtcdApi, EtcdCall } from '../../../etcd/etcd-api.ts';
import { EtcdError } from '../../../etcd/etcd-error.ts';
import { EtcdServices } from '../../../etcd/services/etcd-services.ts';
import { outcomeOf, type ClientOutcome } from '../../client.ts';
import { NodeVisit } from '../../feeds/node-visit.ts';
import type { CoordRun } from './coord-run.ts';

type Call<T> = (api: EtcdApi, call: EtcdCall) => MaybePromise<T>;

/**
 * Makes a call at one node. `refusals` are the ends of the error texts that the caller expects. A failure has that text
 * in place of a SQLSTATE.
 */
export type EtcdConnection = <T>(
  call: Call<T>,
  refusals?: readonly string[],
) => Promise<ClientOutcome<T>>;

export class EtcdNodes {
  readonly #run: CoordRun;
  readonly #services = new Map<number, EtcdServices>();

  constructor(run: CoordRun) {
    this.#run = run;
    run.onEveryNode(({ id, process, sessions }) => {
      if (process === undefined || sessions === undefined) return;
      const services = new EtcdServices({ env: process.env, sessions, database: 'quorate' });
      this.#services.set(id, services);
      process.onLeave.add(() => services.stop());
      services.start();
    });
  }

  /** Runs `work` unless the node is down. Calls and streams that are still open afterwards are canceled. */
  async connect(node: number, work: (connection: EtcdConnection) => Promise<void>): Promise<void> {
    const { cluster } = this.#run.context;
    const api = this.#services.get(node);
    if (api === undefined) return;
    await NodeVisit.run(cluster.world, cluster.at(node), (visit) =>
      work(async (call, refusals = []) => {
        const caller = { roleOid: BOOTSTRAP, signal: visit.signal };
        try {
          return { kind: 'ok', value: await visit.call(async () => call(api, caller)) };
        } catch (error) {
          return failureOf(error, refusals);
        }
      }),
    );
  }

  /** Makes one call at a random node. */
  async call<T>(call: Call<T>, refusals?: readonly string[]): Promise<ClientOutcome<T>> {
    let outcome: ClientOutcome<T> = { kind: 'fail', sqlState: 'the node is down' };
    await this.connect(this.anyNode(), async (connection) => {
      outcome = await connection(call, refusals);
    });
    return outcome;
  }

  anyNode(): number {
    return this.#run.pick(this.#run.context.cluster.members()).id;
  }
}

/** Rethrows an error that neither faults nor `refusals` explain. */
export function failureOf(error: unknown, refusals: readonly string[] = []): ClientOutcome<never> {
  if (error instanceof KvError)
    return error.ambiguous ? { kind: 'unknown' } : { kind: 'fail', sqlState: error.code };
  if (!(error instanceof EtcdError)) return outcomeOf(error, true, []);
  const refusal = refusals.find((text) => error.message.endsWith(text));
  if (refusal === undefined && error.status !== 'UNAVAILABLE') throw error;
  return { kind: 'fail', sqlState: refusal ?? error.status };
}
