/**
 * A minimal client for etcd's API (gRPC over HTTP/2). It shares the server's protobuf codec. Many callers share one
 * HTTP/2 connection, as in etcd's own client library. A full gRPC library for JavaScript needs several times more CPU
 * per call, which would hide the differences between servers on a shared machine.
 *
 * TLS, authentication and failover are not supported.
 */
import type { RangeResponse, TxnResponse } from '../../sql/coord/keys/key-requests.ts';
import type { Headed, LeaseWithTtl } from '../../src/app/etcd/etcd-api.ts';
import { etcdMessages } from '../../src/app/etcd/messages/etcd-messages.ts';
import { WatchStream } from './etcd-watch.ts';
import { failure, GrpcConnection, type GrpcStream } from './grpc-connection.ts';
import { decode, encode, type OnMessage } from './grpc-frames.ts';

const KV = '/etcdserverpb.KV';
const LEASE = '/etcdserverpb.Lease';
const LOCK = '/v3lockpb.Lock';

/** The path of each unary call, with the message types of its request and its response. */
const CALLS = {
  put: [`${KV}/Put`, 'putRequest', 'headerOnly'],
  range: [`${KV}/Range`, 'rangeRequest', 'rangeResponse'],
  delete: [`${KV}/DeleteRange`, 'deleteRequest', 'headerOnly'],
  txn: [`${KV}/Txn`, 'txnRequest', 'txnResponse'],
  grant: [`${LEASE}/LeaseGrant`, 'grantRequest', 'leaseResponse'],
  revoke: [`${LEASE}/LeaseRevoke`, 'leaseId', 'empty'],
  lock: [`${LOCK}/Lock`, 'lockRequest', 'lockResponse'],
  unlock: [`${LOCK}/Unlock`, 'unlockRequest', 'headerOnly'],
  status: ['/etcdserverpb.Maintenance/Status', 'empty', 'statusResponse'],
} as const;

/** The key that a call found, if any, and the revision of the response. */
export interface KeyAtRevision {
  readonly key: Uint8Array | undefined;
  readonly revision: number;
}

/** The ids are rounded to 53 bits, which is enough to tell members apart. */
interface Status {
  readonly header: { readonly memberId: number };
  readonly leader: number;
}

export class EtcdClient {
  readonly #connection: GrpcConnection;
  readonly #types = etcdMessages();

  private constructor(connection: GrpcConnection) {
    this.#connection = connection;
  }

  /** Connects to an etcd member. Rejects with 08001 if the connection fails. */
  static async connect(url: string): Promise<EtcdClient> {
    return new EtcdClient(await GrpcConnection.connect(url));
  }

  /** Returns the revision of the write. */
  async put(key: string, value: string, lease?: bigint): Promise<number> {
    return (await this.#call('put', pairOf(key, value, lease))).header.revision;
  }

  /** Reads a key linearizably. Returns undefined if the key does not exist. */
  async get(key: string): Promise<string | undefined> {
    const { kvs } = await this.#call<RangeResponse>('range', { key: Buffer.from(key) });
    return (kvs[0]?.value as Buffer | undefined)?.toString();
  }

  /** Returns the revision of the deletion. */
  async delete(key: Uint8Array): Promise<number> {
    return (await this.#call('delete', { key })).header.revision;
  }

  /** Reads and overwrites an existing key in one transaction. Returns false if the key does not exist. */
  async replace(key: string, value: string): Promise<boolean> {
    const pair = pairOf(key, value);
    const exists = { key: pair.key, target: 'VERSION', result: 'GREATER' };
    return (await this.#txn(exists, [{ requestRange: { key: pair.key } }, { requestPut: pair }]))
      .succeeded;
  }

  /** Creates the key `directory/name`, and returns the directory's oldest key from the same transaction. */
  async enqueue(directory: string, name: string, lease: bigint): Promise<KeyAtRevision> {
    const pair = pairOf(`${directory}/${name}`, '', lease);
    const isAbsent = { key: pair.key, target: 'CREATE', createRevision: 0 };
    const operations = [{ requestPut: pair }, { requestRange: byCreation(directory, 'ASCEND', 0) }];
    const { header, succeeded, responses } = await this.#txn(isAbsent, operations);
    if (!succeeded) throw failure(`the key ${directory}/${name} already exists`);
    return { key: responses[1]?.responseRange?.kvs[0]?.key, revision: header.revision };
  }

  /** Returns the newest key of the directory that was created before `revision`. */
  async predecessor(directory: string, revision: number): Promise<KeyAtRevision> {
    const request = byCreation(directory, 'DESCEND', revision - 1);
    const { header, kvs } = await this.#call<RangeResponse>('range', request);
    return { key: kvs[0]?.key, revision: header.revision };
  }

  /** Returns the id of a new lease. Rejects if the server grants a different TTL. */
  async grantLease(ttlSeconds: number): Promise<bigint> {
    const lease = await this.#call<LeaseWithTtl>('grant', { ttl: ttlSeconds });
    if (lease.ttl !== ttlSeconds)
      throw failure(`got a TTL of ${lease.ttl} s instead of ${ttlSeconds} s`);
    return lease.id;
  }

  /** Renews a lease once, on a stream of its own. Rejects if the lease has ended. */
  renewLease(id: bigint): Promise<void> {
    return new Promise((resolve, reject) => {
      const stream = this.#stream(`${LEASE}/LeaseKeepAlive`, reject, (frame) => {
        if ((decode(this.#types.leaseResponse, frame) as LeaseWithTtl).ttl > 0) resolve();
        else reject(failure(`lease ${id} ended before its renewal`));
        stream.end();
      });
      stream.write(encode(this.#types.leaseId, { id }));
    });
  }

  async revokeLease(id: bigint): Promise<void> {
    await this.#call('revoke', { id });
  }

  /** Waits for a lock of the Lock service, and returns the key for `unlock`. */
  async lock(name: string, lease: bigint): Promise<{ key: Buffer; revision: number }> {
    const request = { name: Buffer.from(name), lease };
    const { header, key } = await this.#call<Headed & { key: Buffer }>('lock', request);
    if (key.length === 0) throw failure(`the lock ${name} was granted without a key`);
    return { key, revision: header.revision };
  }

  /** Returns the revision of the release. */
  async unlock(key: Buffer): Promise<number> {
    return (await this.#call('unlock', { key })).header.revision;
  }

  /** Returns whether the connected member considers itself the leader. */
  async isLeader(): Promise<boolean> {
    const status = await this.#call<Status>('status', {});
    return status.leader === status.header.memberId;
  }

  /** Opens a stream for watches. `onEnd` is called when it fails or the client is closed. */
  openWatchStream(onEnd: (error: Error) => void): WatchStream {
    const watches = new WatchStream((frame) => stream.write(frame));
    const stream = this.#stream('/etcdserverpb.Watch/Watch', onEnd, watches.receive.bind(watches));
    return watches;
  }

  close(): void {
    this.#connection.close();
  }

  #txn(compare: object, success: readonly object[]): Promise<TxnResponse> {
    return this.#call('txn', { compare: [compare], success });
  }

  #call<Response = Headed>(name: keyof typeof CALLS, request: object): Promise<Response> {
    const [path, type, responseType] = CALLS[name];
    return new Promise((resolve, reject) => {
      let response: unknown;
      const onMessage: OnMessage = (frame) => (response = decode(this.#types[responseType], frame));
      const onEnd = (error?: Error): void => {
        if (error === undefined && response !== undefined) resolve(response as Response);
        else reject(error ?? failure('no answer'));
      };
      this.#connection.open(path, onMessage, onEnd).end(encode(this.#types[type], request));
    });
  }

  #stream(path: string, onEnd: (error: Error) => void, onMessage: OnMessage): GrpcStream {
    return this.#connection.open(path, onMessage, (error) =>
      onEnd(error ?? failure(`${path} has ended`)),
    );
  }
}

function pairOf(key: string, value: string, lease = 0n) {
  return { key: Buffer.from(key), value: Buffer.from(value), lease };
}

/** Returns a request for the oldest or newest key of a directory. A `maxCreateRevision` of 0 sets no limit. */
function byCreation(directory: string, sortOrder: 'ASCEND' | 'DESCEND', maxCreateRevision: number) {
  // '0' is the character after '/'.
  const [key, rangeEnd] = [Buffer.from(`${directory}/`), Buffer.from(`${directory}0`)];
  return { key, rangeEnd, limit: 1, sortOrder, sortTarget: 'CREATE', maxCreateRevision };
}
