/** Implements etcd's services on one node. It uses no socket, so the simulator can call it directly. */
import { KeyMemory } from '../../../../sql/coord/keys/key-memory.ts';
import type { NodeMemory } from '../../../../sql/exec/node-memory.ts';
import type { SqlSessionFactory } from '../../../../sql/node/session-factory.ts';
import type { Env } from '../../../../base/env/env.ts';
import type { KvClient } from '../../../../base/kv/kv-client.ts';
import { KvError } from '../../../../base/kv/kv-errors.ts';
import { abandon } from '../../../../base/maybe-promise.ts';
import type { EtcdApi, StoreStatus } from '../etcd-api.ts';
import { EtcdError } from '../etcd-error.ts';
import { ElectionService } from './election-service.ts';
import { installExtension } from './install-extension.ts';
import { KvService } from './kv-service.ts';
import { LeaseService } from './lease-service.ts';
import { StoreHost } from './store-host.ts';
import { WatchStream, type WatchRegistry } from './watch-stream.ts';

/** The interval of progress notifications, in the host's ticks of one second. */
const NOTIFY_TICKS = 5;

export interface EtcdServicesPorts {
  readonly env: Env;
  readonly sessions: SqlSessionFactory;
  /** The name of the database that has the keys. */
  readonly database: string;
  /** Defaults to the SQL budget of `sessions`. */
  readonly budget?: NodeMemory | undefined;
}

export class EtcdServices implements EtcdApi {
  readonly memory: KeyMemory;
  readonly #client: KvClient;
  readonly #host: StoreHost;
  readonly #kv: KvService;
  readonly #leases: LeaseService;
  readonly #elections: ElectionService;
  readonly #watches: WatchRegistry = { streams: new Set(), watchCount: 0 };
  #ticks = 0;

  constructor({ env, sessions, database, budget = sessions.memory }: EtcdServicesPorts) {
    const catalog = sessions.keyCatalog(database);
    this.#client = catalog.kv;
    this.memory = new KeyMemory(budget, env);
    this.#host = new StoreHost({
      env,
      catalog,
      memory: this.memory,
      database,
      install: () => installExtension(sessions, database),
      onTick: () => this.#onTick(),
    });
    this.#kv = new KvService(this.#host);
    this.#leases = new LeaseService(this.#host, (oid) => sessions.coord.leasesOf(oid));
    this.#elections = new ElectionService(this.#host, this.#kv, this.#leases);
  }

  /** Begins the background work. The node need not be ready yet. */
  start(): void {
    this.#host.start();
  }

  /** Ends the watches and the background work. Call it before the node stops. */
  stop(): void {
    const error = new EtcdError('UNAVAILABLE', 'etcdserver: server stopped');
    for (const stream of this.#watches.streams) stream.end(error);
    this.#host.stop();
  }

  readonly range: EtcdApi['range'] = (request, call) => this.#kv.range(request, call);
  readonly put: EtcdApi['put'] = (request, call) => this.#kv.put(request, call);
  readonly deleteRange: EtcdApi['deleteRange'] = (request, call) =>
    this.#kv.deleteRange(request, call);
  readonly txn: EtcdApi['txn'] = (request, call) => this.#kv.txn(request, call);
  readonly compact: EtcdApi['compact'] = ({ revision }, call) => this.#kv.compact(revision, call);
  readonly watch: EtcdApi['watch'] = (responses, call) =>
    new WatchStream(this.#host, this.#watches, responses, call);

  readonly leaseGrant: EtcdApi['leaseGrant'] = (request, call) => this.#leases.grant(request, call);
  readonly leaseRevoke: EtcdApi['leaseRevoke'] = (request, call) =>
    this.#leases.revoke(request, call);
  readonly leaseKeepAlive: EtcdApi['leaseKeepAlive'] = (responses, call) =>
    this.#leases.keepAlive(responses, call);
  readonly leaseTimeToLive: EtcdApi['leaseTimeToLive'] = ({ id, keys }, call) =>
    this.#leases.timeToLive(id, keys, call);
  readonly leaseLeases: EtcdApi['leaseLeases'] = (_, call) => this.#leases.list(call);

  readonly lock: EtcdApi['lock'] = async ({ name, lease }, call) => {
    const { header, leader } = await this.#elections.campaign({ name, lease }, call);
    return { header, key: leader.key };
  };
  readonly unlock: EtcdApi['unlock'] = ({ key }, call) => this.#elections.unlock(key, call);
  readonly campaign: EtcdApi['campaign'] = (request, call) =>
    this.#elections.campaign(request, call);
  readonly proclaim: EtcdApi['proclaim'] = ({ leader, value }, call) =>
    this.#elections.proclaim(leader, value, call);
  readonly leader: EtcdApi['leader'] = ({ name }, call) => this.#elections.leader(name, call);
  readonly resign: EtcdApi['resign'] = ({ leader }, call) => this.#elections.resign(leader, call);
  readonly observe: EtcdApi['observe'] = (responses, call) => ({
    onRequest: ({ name }) => this.#elections.observe(name, responses, call),
    onEnd: () => undefined,
  });

  readonly status: EtcdApi['status'] = () => this.#status();

  /** Any user may ask, as in etcd. */
  async #status(): Promise<StoreStatus> {
    const { reads } = await this.#host.anyStore();
    const { span, keys } = reads.tables;
    let sizeBytes = 0;
    try {
      if (reads.hasQuorum) await reads.position();
      sizeBytes = await this.#client.sizeOf(span);
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
    }
    const leader = reads.hasQuorum ? (this.#client.leaderOf(keys.prefix) ?? 0) : 0;
    return { header: { revision: reads.knownRevision }, leader, sizeBytes };
  }

  #onTick(): void {
    const notifies = ++this.#ticks % NOTIFY_TICKS === 0;
    for (const stream of this.#watches.streams) {
      abandon(stream.checkPrivileges());
      if (notifies) abandon(stream.notifyProgress());
    }
  }
}
