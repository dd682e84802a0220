/** A test fixture: etcd's services on a simulated cluster, called without a socket. */
import { expect } from 'vitest';
import { BOOTSTRAP } from '../../sql/catalog/roles/roles-descriptor.ts';
import type { KeyEvent } from '../../sql/coord/keys/key-requests.ts';
import type { NodeMemory } from '../../sql/exec/node-memory.ts';
import type {
  EtcdCall,
  RequestStream,
  ResponseStream,
  WatchCreateRequest,
  WatchRequest,
  WatchResponse,
} from '../../src/app/etcd/etcd-api.ts';
import { EtcdServices } from '../../src/app/etcd/services/etcd-services.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { must } from '../../base/assert.ts';
import { pairOf, put, range, textOf } from '../support/etcd-requests.ts';
import { Setting } from './setting.ts';

export function callBy(roleOid = BOOTSTRAP, abort = new AbortController()): EtcdCall {
  return { roleOid, signal: abort.signal };
}

export const ROOT = callBy();

/** The client's side of a stream. While it is stalled, it accepts responses but asks the server to stop. */
export class Received<Response> implements ResponseStream<Response> {
  readonly all: Response[] = [];
  ended: { readonly error: unknown } | undefined;
  #stall: { readonly over: Promise<void>; readonly end: () => void } | undefined;

  send(response: Response): boolean {
    this.all.push(response);
    return this.#stall === undefined;
  }

  drained(): Promise<void> {
    return this.#stall?.over ?? Promise.resolve();
  }

  end(error?: unknown): void {
    this.ended = { error };
  }

  stall(): void {
    const { promise: over, resolve: end }: PromiseWithResolvers<void> = Promise.withResolvers();
    this.#stall = { over, end };
  }

  resume(): void {
    this.#stall?.end();
    this.#stall = undefined;
  }
}

export class WatchClient extends Received<WatchResponse> {
  readonly #requests: RequestStream<WatchRequest>;
  #handled = Promise.resolve();

  constructor(api: EtcdServices, call: EtcdCall) {
    super();
    this.#requests = api.watch(this, call);
  }

  /** Resolves when the server has handled the request. */
  ask(request: WatchRequest): Promise<void> {
    const handled = this.#handled.then(() => this.#requests.onRequest(request));
    return (this.#handled = handled.catch((error: unknown) => this.end(error)));
  }

  get events(): KeyEvent[] {
    return this.all.flatMap(({ events }) => events ?? []);
  }

  /** The events as `key=value` for a put, and `-key` for a deletion. */
  get texts(): string[] {
    return this.events.map(({ type, kv }) => (type === 'PUT' ? pairOf(kv) : `-${textOf(kv.key)}`));
  }

  get last(): WatchResponse {
    return must(this.all.at(-1));
  }
}

export class EtcdSetting {
  readonly setting: Setting;
  readonly #apis = new Map<number, EtcdServices>();

  private constructor(setting: Setting) {
    this.setting = setting;
  }

  static async start(settings: Partial<NodeSettings> = {}, size = 3): Promise<EtcdSetting> {
    const setting = await Setting.start(1, settings, size);
    for (const { sessions } of setting.cluster.machines) {
      must(sessions).coord.start({
        warn: (message, error) => expect.fail(`${message}: ${String(error)}`),
      });
    }
    return new EtcdSetting(setting);
  }

  /** Returns the services of a node, and starts them on first use. */
  at(id: number): EtcdServices {
    return this.#apis.getOrInsertComputed(id, () => this.serve(id, 'quorate'));
  }

  serve(id: number, database: string, budget?: NodeMemory): EtcdServices {
    const { node, sessions } = this.setting.cluster.at(id);
    const api = new EtcdServices({
      env: must(node).env,
      sessions: must(sessions),
      database,
      budget,
    });
    api.start();
    return api;
  }

  settle<T>(work: T | Promise<T>): Promise<T> {
    return this.setting.world.settle(Promise.resolve(work));
  }

  async pass(ms: number): Promise<void> {
    await this.setting.world.run(ms);
  }

  /** Collects the versions that the store no longer needs. Services advance the protection when they start. */
  async collectGarbage(): Promise<void> {
    this.serve(1, 'quorate');
    await this.pass(8000);
    expect(await this.sql('VACUUM coord.kv')).toEqual(['VACUUM']);
  }

  /** Returns the revision. */
  async put(id: number, key: string, value: string, lease = 0n): Promise<number> {
    return (await this.settle(this.at(id).put(put(key, value, { lease }), ROOT))).header.revision;
  }

  async pairs(id: number, keys: string, revision = 0): Promise<string[]> {
    return (await this.settle(this.at(id).range(range(keys, { revision }), ROOT))).kvs.map(pairOf);
  }

  async revision(id: number): Promise<number> {
    return (await this.settle(this.at(id).range(range('?'), ROOT))).header.revision;
  }

  async watch(
    id: number,
    createRequest: WatchCreateRequest,
    call = callBy(),
  ): Promise<WatchClient> {
    const client = new WatchClient(this.at(id), call);
    await this.settle(client.ask({ createRequest }));
    return client;
  }

  /** Returns the leader of the keys' range, and then the other nodes. */
  async nodes(): Promise<[leader: number, one: number, other: number]> {
    await this.put(1, '~', '');
    const { leader } = await this.settle(this.at(1).status({}, ROOT));
    const [one = 0, other = 0] = [1, 2, 3].filter((id) => id !== leader);
    return [leader, one, other];
  }

  async sql(...texts: string[]): Promise<string[]> {
    const client = await this.settle(this.setting.connect(1));
    const output = await this.setting.all(client, texts);
    client.session.close();
    return output;
  }
}
