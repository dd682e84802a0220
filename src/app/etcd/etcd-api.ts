/**
 * The boundary between etcd's wire protocols and its services. gRPC and the JSON gateway both decode a request, find
 * its caller, and call one of these methods. They add the ids of the cluster and the member to each response header.
 *
 * A method fails with an `EtcdError`, or with a `KvError` or `SqlError` that the wire layer translates.
 */
import type {
  DeleteRangeRequest,
  DeleteRangeResponse,
  KeyEvent,
  KeyRange,
  KeyValue,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  ResponseHeader,
  TxnRequest,
  TxnResponse,
} from '../../../sql/coord/keys/key-requests.ts';
import type { ResponseMemory } from '../../../sql/coord/keys/response-memory.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';

export interface EtcdCall {
  /** The role that logged in. The call has no privileges once that role is dropped. */
  readonly roleOid: number;
  /** Aborted when the client cancels the call or disconnects. It is created on first use, because that is costly. */
  readonly signal: AbortSignal;
  /** Is charged for the response until that is encoded. A caller that encodes nothing need not have it. */
  readonly memory?: ResponseMemory | undefined;
  /** Repeats the login if the roles have changed, and fails if it is refused. Absent if the caller has no login. */
  confirmLogin?(): MaybePromise<unknown>;
}

/** The sending side of a streaming call. */
export interface ResponseStream<Response> {
  /** Returns false if the client is slow. The caller should then await `drained` before it sends more. */
  send(response: Response): boolean;
  /** Resolves when there is room again, or when the call has ended. */
  drained(): Promise<void>;
  /** Ends the call, with the status of `error` if there is one. */
  end(error?: unknown): void;
}

/** The receiving side of a streaming call. `EtcdCall.signal` reports that the call has ended. */
export interface RequestStream<Request> {
  /** The next request is delivered only after a returned promise has resolved. A failure ends the call. */
  onRequest(request: Request): MaybePromise<void>;
  /** The client has sent its last request, but may still read. */
  onEnd(): void;
}

type Unary<Request, Response> = (request: Request, call: EtcdCall) => MaybePromise<Response>;
type Streaming<Request, Response> = (
  responses: ResponseStream<Response>,
  call: EtcdCall,
) => RequestStream<Request>;

export interface Headed {
  readonly header: ResponseHeader;
}

export interface WatchCreateRequest extends KeyRange {
  readonly startRevision: number;
  readonly progressNotify: boolean;
  readonly filters: readonly ('NOPUT' | 'NODELETE')[];
  readonly prevKv: boolean;
  readonly watchId: bigint;
  readonly fragment: boolean;
}

export interface WatchRequest {
  readonly createRequest?: WatchCreateRequest | undefined;
  readonly cancelRequest?: { readonly watchId: bigint } | undefined;
  readonly progressRequest?: object | undefined;
}

export interface WatchResponse extends Headed {
  readonly watchId: bigint;
  readonly created?: boolean;
  readonly canceled?: boolean;
  readonly compactRevision?: number;
  readonly cancelReason?: string;
  readonly fragment?: boolean;
  /** Watchers of the same change share one event object, so that the wire layer can encode it once. */
  readonly events?: readonly KeyEvent[];
}

export interface LeaseId {
  readonly id: bigint;
}

/** A TTL is in seconds. */
export interface LeaseWithTtl extends LeaseId {
  readonly ttl: number;
}

export interface LeaseTimeToLiveResponse extends Headed, LeaseWithTtl {
  readonly grantedTtl: number;
  readonly keys: readonly Uint8Array[];
}

export interface LeaderKey {
  readonly name: Uint8Array;
  readonly key: Uint8Array;
  readonly rev: number;
  readonly lease: bigint;
}

export interface LeaderResponse extends Headed {
  readonly kv: KeyValue;
}

interface Named {
  readonly name: Uint8Array;
}

interface LockRequest extends Named {
  readonly lease: bigint;
}

export interface StoreStatus extends Headed {
  /** The id of the node that leads the keys' range, or 0 if it is unknown. */
  readonly leader: number;
  readonly sizeBytes: number;
}

export interface EtcdApi {
  readonly range: Unary<RangeRequest, RangeResponse>;
  readonly put: Unary<PutRequest, PutResponse>;
  readonly deleteRange: Unary<DeleteRangeRequest, DeleteRangeResponse>;
  readonly txn: Unary<TxnRequest, TxnResponse>;
  readonly compact: Unary<{ readonly revision: number }, Headed>;
  readonly watch: Streaming<WatchRequest, WatchResponse>;

  readonly leaseGrant: Unary<LeaseWithTtl, Headed & LeaseWithTtl>;
  readonly leaseRevoke: Unary<LeaseId, Headed>;
  readonly leaseKeepAlive: Streaming<LeaseId, Headed & LeaseWithTtl>;
  readonly leaseTimeToLive: Unary<LeaseId & { readonly keys: boolean }, LeaseTimeToLiveResponse>;
  readonly leaseLeases: Unary<object, Headed & { readonly leases: readonly LeaseId[] }>;

  readonly lock: Unary<LockRequest, Headed & { readonly key: Uint8Array }>;
  readonly unlock: Unary<{ readonly key: Uint8Array }, Headed>;
  readonly campaign: Unary<
    LockRequest & { readonly value: Uint8Array },
    Headed & { readonly leader: LeaderKey }
  >;
  readonly proclaim: Unary<
    { readonly leader?: LeaderKey | undefined; readonly value: Uint8Array },
    Headed
  >;
  readonly leader: Unary<Named, LeaderResponse>;
  /** The client sends exactly one request. */
  readonly observe: Streaming<Named, LeaderResponse>;
  readonly resign: Unary<{ readonly leader?: LeaderKey | undefined }, Headed>;

  /** What the wire layer needs for Status. It works without a quorum, with the last revision that the node knows. */
  readonly status: Unary<object, StoreStatus>;
}
