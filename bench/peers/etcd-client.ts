/**
 * A minimal client for etcd's API (gRPC over HTTP/2). It encodes the measured calls by hand. Many callers share one
 * HTTP/2 connection, as in etcd's own client library. A full gRPC library for JavaScript needs several times more CPU
 * per call, which would hide the differences between servers on a shared machine.
 *
 * TLS, authentication and failover are not supported.
 */
import { WatchStream } from './etcd-watch.ts';
import { failure, GrpcConnection, type GrpcStream } from './grpc-connection.ts';
import type { OnMessage } from './grpc-frames.ts';
import { bytesOf, encodeProto, fieldsOf, idOf, numberOf } from './protobuf.ts';

const KV = '/etcdserverpb.KV';
const LEASE = '/etcdserverpb.Lease';
const LOCK = '/v3lockpb.Lock';

/* The field numbers and enum values from etcd's rpc.proto and v3lock.proto that this client uses. */
const RESPONSE_HEADER = 1;
const HEADER = { memberId: 2, revision: 3 } as const;
const PUT = { key: 1, value: 2, lease: 3 } as const;
const RANGE = { key: 1, end: 2, limit: 3, order: 5, target: 6, maxCreateRevision: 13 } as const;
const SORT = { ascending: 1, descending: 2, byCreation: 2 } as const;
const RANGE_RESPONSE_KVS = 2;
const KEY_VALUE = { key: 1, value: 5 } as const;
const DELETE_KEY = 1;
const TXN = { compare: 1, success: 2 } as const;
const COMPARE = { result: 1, target: 2, key: 3, version: 4, createRevision: 5 } as const;
const COMPARE_GREATER = 1;
const COMPARE_CREATION = 1;
const OPERATION_PUT = 2;
const OPERATION_RANGE = 1;
const TXN_RESPONSE = { succeeded: 2, responses: 3 } as const;
const GRANT_TTL = 1;
const LEASE_ID = 1;
const LEASE_RESPONSE = { id: 2, ttl: 3 } as const;
const LOCK_REQUEST = { name: 1, lease: 2 } as const;
const LOCK_RESPONSE_KEY = 2;
const UNLOCK_KEY = 1;
const STATUS_LEADER = 4;

/** The key that a call found, if any, and the revision of the response. */
export interface KeyAtRevision {
  readonly key: Buffer | undefined;
  readonly revision: number;
}

export class EtcdClient {
  readonly #connection: GrpcConnection;

  private constructor(connection: GrpcConnection) {
    this.#connection = connection;
  }

  /** Connects to an etcd member. Rejects with 08001 if the connection fails. */
  static async connect(url: string): Promise<EtcdClient> {
    return new EtcdClient(await GrpcConnection.connect(url));
  }

  /** Returns the revision of the write. */
  async put(key: string, value: string, lease?: bigint): Promise<number> {
    return revisionOf(await this.#call(`${KV}/Put`, putRequest(key, value, lease)));
  }

  /** Reads a key linearizably. Returns undefined if the key does not exist. */
  async get(key: string): Promise<string | undefined> {
    const reply = await this.#call(`${KV}/Range`, encodeProto([[RANGE.key, Buffer.from(key)]]));
    const pair = bytesOf(reply, RANGE_RESPONSE_KVS);
    return pair === undefined ? undefined : (bytesOf(pair, KEY_VALUE.value)?.toString() ?? '');
  }

  /** Returns the revision of the deletion. */
  async delete(key: Buffer): Promise<number> {
    return revisionOf(await this.#call(`${KV}/DeleteRange`, encodeProto([[DELETE_KEY, key]])));
  }

  /** Reads and overwrites an existing key in one transaction. Returns false if the key does not exist. */
  async replace(key: string, value: string): Promise<boolean> {
    const compare = encodeProto([
      [COMPARE.result, COMPARE_GREATER],
      [COMPARE.target, 0],
      [COMPARE.key, Buffer.from(key)],
      [COMPARE.version, 0],
    ]);
    const read = encodeProto([[OPERATION_RANGE, encodeProto([[RANGE.key, Buffer.from(key)]])]]);
    const write = encodeProto([[OPERATION_PUT, putRequest(key, value)]]);
    return numberOf(await this.#txn(compare, read, write), TXN_RESPONSE.succeeded) === 1;
  }

  /** Creates the key `directory/name`, and returns the directory's oldest key from the same transaction. */
  async enqueue(directory: string, name: string, lease: bigint): Promise<KeyAtRevision> {
    const key = `${directory}/${name}`;
    const isAbsent = encodeProto([
      [COMPARE.target, COMPARE_CREATION],
      [COMPARE.key, Buffer.from(key)],
      [COMPARE.createRevision, 0n],
    ]);
    const write = encodeProto([[OPERATION_PUT, putRequest(key, '', lease)]]);
    const read = encodeProto([[OPERATION_RANGE, byCreation(directory, SORT.ascending, 0)]]);
    const reply = await this.#txn(isAbsent, write, read);
    const [, response] = fieldsOf(reply, TXN_RESPONSE.responses);
    if (typeof response !== 'object') throw failure(`the key ${key} already exists`);
    return { key: firstKeyOf(bytesOf(response, OPERATION_RANGE)), revision: revisionOf(reply) };
  }

  /** Returns the newest key of the directory that was created before `revision`. */
  async predecessor(directory: string, revision: number): Promise<KeyAtRevision> {
    const request = byCreation(directory, SORT.descending, revision - 1);
    const reply = await this.#call(`${KV}/Range`, request);
    return { key: firstKeyOf(reply), revision: revisionOf(reply) };
  }

  /** Returns the id of a new lease. Rejects if the server grants a different TTL. */
  async grantLease(ttlSeconds: number): Promise<bigint> {
    const reply = await this.#call(`${LEASE}/LeaseGrant`, encodeProto([[GRANT_TTL, ttlSeconds]]));
    const granted = numberOf(reply, LEASE_RESPONSE.ttl);
    if (granted !== ttlSeconds)
      throw failure(`got a TTL of ${granted} s instead of ${ttlSeconds} s`);
    return idOf(reply, LEASE_RESPONSE.id);
  }

  /** Renews a lease once, on a stream of its own. Rejects if the lease has ended. */
  renewLease(id: bigint): Promise<void> {
    return new Promise((resolve, reject) => {
      const stream = this.#stream(`${LEASE}/LeaseKeepAlive`, reject, (bytes, start, end) => {
        if (numberOf(bytes.subarray(start, end), LEASE_RESPONSE.ttl) > 0) resolve();
        else reject(failure(`lease ${id} ended before its renewal`));
        stream.end();
      });
      stream.write(encodeProto([[LEASE_ID, id]]));
    });
  }

  async revokeLease(id: bigint): Promise<void> {
    await this.#call(`${LEASE}/LeaseRevoke`, encodeProto([[LEASE_ID, id]]));
  }

  /** Waits for a lock of the Lock service, and returns the key for `unlock`. */
  async lock(name: string, lease: bigint): Promise<{ key: Buffer; revision: number }> {
    const request = encodeProto([
      [LOCK_REQUEST.name, Buffer.from(name)],
      [LOCK_REQUEST.lease, lease],
    ]);
    const reply = await this.#call(`${LOCK}/Lock`, request);
    const key = bytesOf(reply, LOCK_RESPONSE_KEY);
    if (key === undefined) throw failure(`the lock ${name} was granted without a key`);
    return { key, revision: revisionOf(reply) };
  }

  /** Returns the revision of the release. */
  async unlock(key: Buffer): Promise<number> {
    return revisionOf(await this.#call(`${LOCK}/Unlock`, encodeProto([[UNLOCK_KEY, key]])));
  }

  /** Returns whether the connected member considers itself the leader. */
  async isLeader(): Promise<boolean> {
    const reply = await this.#call('/etcdserverpb.Maintenance/Status', Buffer.alloc(0));
    return idOf(reply, STATUS_LEADER) === idOf(bytesOf(reply, RESPONSE_HEADER), HEADER.memberId);
  }

  /** Opens a stream for watches. `onEnd` is called when it fails or the client is closed. */
  openWatchStream(onEnd: (error: Error) => void): WatchStream {
    const watches = new WatchStream((message) => stream.write(message));
    const stream = this.#stream('/etcdserverpb.Watch/Watch', onEnd, watches.receive.bind(watches));
    return watches;
  }

  close(): void {
    this.#connection.close();
  }

  #txn(compare: Buffer, first: Buffer, second: Buffer): Promise<Buffer> {
    const request = encodeProto([
      [TXN.compare, compare],
      [TXN.success, first],
      [TXN.success, second],
    ]);
    return this.#call(`${KV}/Txn`, request);
  }

  #call(path: string, message: Buffer): Promise<Buffer> {
    return new Promise((resolve, reject) => {
      let response: Buffer | undefined;
      const onMessage: OnMessage = (bytes, start, end) => (response = bytes.subarray(start, end));
      const onEnd = (error?: Error): void => {
        if (error === undefined && response !== undefined) resolve(response);
        else reject(error ?? failure('no answer'));
      };
      this.#connection.open(path, onMessage, onEnd).end(message);
    });
  }

  #stream(path: string, onEnd: (error: Error) => void, onMessage: OnMessage): GrpcStream {
    return this.#connection.open(path, onMessage, (error) =>
      onEnd(error ?? failure(`${path} has ended`)),
    );
  }
}

function putRequest(key: string, value: string, lease?: bigint): Buffer {
  return encodeProto([
    [PUT.key, Buffer.from(key)],
    [PUT.value, Buffer.from(value)],
    [PUT.lease, lease ?? 0],
  ]);
}

/** Returns a request for the oldest or newest key of a directory. A `maxCreateRevision` of 0 sets no limit. */
function byCreation(directory: string, order: number, maxCreateRevision: number): Buffer {
  return encodeProto([
    [RANGE.key, Buffer.from(`${directory}/`)],
    // '0' is the character after '/'.
    [RANGE.end, Buffer.from(`${directory}0`)],
    [RANGE.limit, 1],
    [RANGE.order, order],
    [RANGE.target, SORT.byCreation],
    [RANGE.maxCreateRevision, maxCreateRevision],
  ]);
}

function firstKeyOf(rangeResponse: Buffer | undefined): Buffer | undefined {
  return bytesOf(bytesOf(rangeResponse, RANGE_RESPONSE_KVS), KEY_VALUE.key);
}

function revisionOf(response: Buffer): number {
  return numberOf(bytesOf(response, RESPONSE_HEADER), HEADER.revision);
}
