/** The measured operations through etcd's API. The same code runs against etcd and against Quorate's etcd port. */
import { must } from '../../base/assert.ts';
import { EtcdClient } from '../peers/etcd-client.ts';
import type { WatchStream } from '../peers/etcd-watch.ts';
import type { Coordinator, Grant, Lease, OnFailure, Watcher, Write } from './coordinator.ts';

/** Among 1, 4 and 64 shared connections, 4 gave etcd's best put throughput, and 64 used twice the CPU time. */
const CONNECTIONS_PER_MEMBER = 4;

export class EtcdCoordinator implements Coordinator {
  protected readonly onFailure: OnFailure;
  readonly #urls: readonly string[];
  readonly #opened: Promise<EtcdClient>[] = [];
  readonly #pools: { readonly clients: Promise<EtcdClient>[]; uses: number }[];

  constructor(urls: readonly string[], onFailure: OnFailure) {
    this.#urls = urls;
    this.onFailure = onFailure;
    this.#pools = urls.map(() => ({ clients: [], uses: 0 }));
  }

  /** Returns one of the shared connections to a member, in rotation. */
  client(member: number): Promise<EtcdClient> {
    const pool = must(this.#pools[member]);
    return (pool.clients[pool.uses++ % CONNECTIONS_PER_MEMBER] ??= this.#connect(member));
  }

  async leaderOf(): Promise<number | undefined> {
    for (const member of this.#urls.keys()) {
      if (await (await this.client(member)).isLeader()) return member;
    }
    return undefined;
  }

  async writer(member: number): Promise<Write> {
    const client = await this.client(member);
    return (key, value) => client.put(key, value);
  }

  async watch(member: number, watchers: readonly Watcher[]): Promise<void> {
    const stream = (await this.#connect(member)).openWatchStream(this.onFailure);
    await Promise.all(watchers.map(({ key, onEvent }) => stream.watch(Buffer.from(key), onEvent)));
  }

  async grantLease(member: number, ttlSeconds: number): Promise<Lease> {
    const client = await this.client(member);
    const lease = await client.grantLease(ttlSeconds);
    return {
      lock: (name) => this.lock(client, name, lease),
      createKey: (key) => client.put(key, '', lease),
      renew: () => client.renewLease(lease),
      revoke: () => client.revokeLease(lease),
    };
  }

  close(): void {
    for (const each of this.#opened) each.then((client) => client.close()).catch(this.onFailure);
  }

  protected async lock(client: EtcdClient, name: string, lease: bigint): Promise<Grant> {
    const { key, revision } = await client.lock(name, lease);
    return { revision, unlock: () => client.unlock(key) };
  }

  #connect(member: number): Promise<EtcdClient> {
    const opening = EtcdClient.connect(must(this.#urls[member]));
    this.#opened.push(opening);
    return opening;
  }
}

/** Locks as etcd's client libraries do: it creates a key, and waits until all older keys of the lock are deleted. */
export class RecipeCoordinator extends EtcdCoordinator {
  readonly #streams = new Map<EtcdClient, WatchStream>();

  protected override async lock(client: EtcdClient, name: string, lease: bigint): Promise<Grant> {
    const key = Buffer.from(`${name}/${lease}`);
    const unlock = (): Promise<number> => client.delete(key);
    const oldest = await client.enqueue(name, String(lease), lease);
    if (oldest.key !== undefined && key.equals(oldest.key))
      return { revision: oldest.revision, unlock };
    for (;;) {
      const { key: ahead, revision } = await client.predecessor(name, oldest.revision);
      if (ahead === undefined) return { revision, unlock };
      await this.#untilDeleted(client, ahead, revision);
    }
  }

  async #untilDeleted(client: EtcdClient, key: Uint8Array, revision: number): Promise<void> {
    const stream = this.#streams.getOrInsertComputed(client, () =>
      client.openWatchStream(this.onFailure),
    );
    const { promise: deleted, resolve: onDelete }: PromiseWithResolvers<void> =
      Promise.withResolvers();
    const id = await stream.watch(key, ({ isDelete }) => isDelete && onDelete(), revision);
    await deleted;
    stream.cancel(id);
  }
}
