/**
 * One call of etcd's Watch service, with any number of watches. Its requests are handled one at a time.
 *
 * The answer to a progress request applies to all watches of the stream. Its revision must not be above the position of
 * any of them, nor below a revision that one has sent. So it is a barrier: the watches catch up to it, and send nothing
 * above it until it has been answered.
 */
import { Compacted } from '../../../../sql/coord/keys/key-errors.ts';
import type { StoreState } from '../../../../sql/coord/keys/key-reads.ts';
import type { KeyMemory } from '../../../../sql/coord/keys/key-memory.ts';
import { copyOf, isOpenEnded } from '../../../../sql/coord/keys/key-tables.ts';
import { isPromise, thenMaybe, type MaybePromise } from '../../../../base/maybe-promise.ts';
import { TS_MAX, type Timestamp } from '../../../../base/timestamp.ts';
import type {
  RequestStream,
  ResponseStream,
  WatchCreateRequest,
  WatchRequest,
  WatchResponse,
} from '../etcd-api.ts';
import { EtcdError } from '../etcd-error.ts';
import type { Caller, KeyStore, StoreHost } from './store-host.ts';
import { Watcher, type WatcherOutput } from './watcher.ts';

/** A watch counts once more for each `WATCH_KEY_BYTES` of its keys. */
const STREAM_WATCHES_MAX = 50_000;
const NODE_WATCHES_MAX = 100_000;
const WATCH_KEY_BYTES = 1024;
/** The estimated memory of a watch, apart from its keys. It keeps them in several forms. */
const WATCH_BYTES = 1280;
const KEY_COPIES = 4;
/** The id of a refused watch, and of the answer to a progress request. */
const NO_WATCH = -1n;
const SMALLEST_KEY = Buffer.alloc(1);

/** The watches of a node. */
export interface WatchRegistry {
  readonly streams: Set<WatchStream>;
  watchCount: number;
}

interface Barrier {
  readonly ts: Timestamp;
  readonly behind: Set<Watcher>;
  readonly passed: Promise<void>;
  readonly pass: () => void;
}

export class WatchStream implements RequestStream<WatchRequest>, WatcherOutput {
  readonly #host: StoreHost;
  readonly #registry: WatchRegistry;
  readonly #responses: ResponseStream<WatchResponse>;
  readonly #caller: Caller;
  readonly #watchers = new Map<bigint, Watcher>();
  #watchCount = 0;
  #nextId = 0n;
  #highestSent = 0;
  #barrier: Barrier | undefined;
  #draining: Promise<void> | undefined;
  #isNotifying = false;
  #isEnded = false;

  constructor(
    host: StoreHost,
    registry: WatchRegistry,
    responses: ResponseStream<WatchResponse>,
    caller: Caller,
  ) {
    this.#host = host;
    this.#registry = registry;
    this.#responses = responses;
    this.#caller = caller;
    registry.streams.add(this);
    if (caller.signal.aborted) this.#close();
    else caller.signal.addEventListener('abort', () => this.#close(), { once: true });
  }

  async onRequest({ createRequest, cancelRequest, progressRequest }: WatchRequest): Promise<void> {
    await this.#draining;
    if (createRequest !== undefined) await this.#create(createRequest);
    else if (progressRequest !== undefined) await this.#answerProgress();
    else if (cancelRequest !== undefined) {
      const watcher = this.#watchers.get(cancelRequest.watchId);
      if (watcher !== undefined) this.#cancel(watcher, {});
    }
  }

  /** The watches continue after the last request. */
  onEnd(): void {
    return undefined;
  }

  end(error: unknown): void {
    if (this.#isEnded) return;
    this.#close();
    this.#responses.end(error);
  }

  /** Cancels the watches if the client has lost its privileges, although no event has made them check. */
  async checkPrivileges(): Promise<void> {
    try {
      if (this.#watchers.size > 0) await this.#host.recheck(this.#caller, 'r');
    } catch (error) {
      if (isRefusal(error)) for (const each of this.#watchers.values()) this.#fail(each, error);
    }
  }

  async notifyProgress(): Promise<void> {
    const subscribed = [...this.#watchers.values()].filter(({ request }) => request.progressNotify);
    if (subscribed.length === 0 || this.#isNotifying) return;
    this.#isNotifying = true;
    try {
      const { revision } = await this.#host.call(this.#caller, 'r', ({ reads }) =>
        reads.position(),
      );
      for (const watcher of subscribed) watcher.notify(revision);
    } finally {
      this.#isNotifying = false;
    }
  }

  get memory(): KeyMemory {
    return this.#host.memory;
  }

  get limit(): Timestamp {
    return this.#barrier?.ts ?? TS_MAX;
  }

  blocker(ts: Timestamp): Promise<void> | undefined {
    return ts > this.limit ? this.#barrier?.passed : this.#draining;
  }

  recheck(store: KeyStore): MaybePromise<void> {
    return thenMaybe(this.#host.recheck(this.#caller, 'r'), (current) => {
      if (current !== store) throw new Compacted(current.reads.history.origin + 1);
    });
  }

  checkPast(ts: Timestamp): MaybePromise<void> {
    return this.#host.requireChangeRead(this.#caller, ts);
  }

  send(response: WatchResponse): void {
    if (this.#isEnded) return;
    this.#highestSent = Math.max(this.#highestSent, response.header.revision);
    if (this.#responses.send(response)) return;
    this.#draining ??= this.#responses.drained().then(() => (this.#draining = undefined));
  }

  onAdvance(watcher: Watcher): void {
    const barrier = this.#barrier;
    if (barrier !== undefined && watcher.position >= barrier.ts) this.#arrive(barrier, watcher);
  }

  /** The feed closes when the extension is dropped, so the state of the store explains an error best. */
  onError(watcher: Watcher, error: unknown): void {
    const explain = async (): Promise<void> => {
      const checked = this.recheck(watcher.store);
      if (isPromise(checked)) await checked;
      throw error;
    };
    explain().catch((cause: unknown) => this.#fail(watcher, cause));
  }

  async #create(asked: WatchCreateRequest): Promise<void> {
    // The decoded keys are views that would keep the whole input alive.
    const request = {
      ...asked,
      key: asked.key.length === 0 ? SMALLEST_KEY : copyOf(asked.key),
      rangeEnd: copyOf(asked.rangeEnd),
      filters: [...new Set(asked.filters)],
    };
    let found: { store: KeyStore; state: StoreState };
    try {
      found = await this.#host.call(this.#caller, 'r', async (store) => ({
        store,
        state: await store.reads.state(),
      }));
    } catch (error) {
      if (!isRefusal(error)) throw error;
      this.#refuse(this.#host.lastStore?.reads.knownRevision ?? 0, reasonOf(error));
      return;
    }
    const problem = this.#problemWith(request);
    if (problem !== undefined) this.#refuse(found.state.revision, problem);
    else if (!this.#isEnded) this.#begin(request, found.store, found.state);
  }

  #problemWith(request: WatchCreateRequest): string | undefined {
    const { key, rangeEnd, watchId } = request;
    if (rangeEnd.length > 0 && !isOpenEnded(request) && Buffer.compare(key, rangeEnd) >= 0)
      return 'mvcc: watcher range is empty';
    if (watchId !== 0n && this.#watchers.has(watchId))
      return 'mvcc: duplicate watch ID provided on the WatchStream';
    if (this.#watchCount + weightOf(request) > STREAM_WATCHES_MAX)
      return `etcdserver: too many watches on this stream: the limit is ${STREAM_WATCHES_MAX}`;
    if (this.#registry.watchCount + weightOf(request) > NODE_WATCHES_MAX)
      return `etcdserver: too many watches on this node: the limit is ${NODE_WATCHES_MAX}`;
    return undefined;
  }

  #refuse(revision: number, cancelReason: string): void {
    const header = { revision };
    this.send({ header, watchId: NO_WATCH, created: true, canceled: true, cancelReason });
  }

  #begin(request: WatchCreateRequest, store: KeyStore, state: StoreState): void {
    const id = request.watchId === 0n ? this.#unusedId() : request.watchId;
    let after: Timestamp;
    try {
      after = startOf(request.startRevision, store, state);
    } catch (error) {
      if (!(error instanceof Compacted)) throw error;
      const header = { revision: Math.max(1, Math.min(request.startRevision - 1, state.revision)) };
      this.send({ header, watchId: id, created: true });
      this.send({ header, watchId: id, canceled: true, compactRevision: error.revision });
      return;
    }
    if (!this.memory.streams.take(memoryOf(request), true)) {
      this.#refuse(state.revision, 'etcdserver: too many watches for the memory of this node');
      return;
    }
    const revision = Math.min(after, state.revision);
    const span = store.reads.tables.spanOf(request);
    const watcher = new Watcher(this, { id, request, store, span, after, revision });
    this.#watchers.set(id, watcher);
    this.#count(weightOf(request));
    this.send({ header: { revision }, watchId: id, created: true });
    watcher.start();
  }

  #unusedId(): bigint {
    while (this.#watchers.has(this.#nextId)) this.#nextId++;
    return this.#nextId++;
  }

  async #answerProgress(): Promise<void> {
    const { revision } = await this.#host.call(this.#caller, '', ({ reads }) => reads.position());
    const ts = Math.max(revision, this.#highestSent) as Timestamp;
    // A client would resume a watch of a future revision from the answer, and get events that it has excluded.
    for (const { request } of this.#watchers.values()) if (request.startRevision > ts + 1) return;
    const behind = new Set([...this.#watchers.values()].filter(({ position }) => position < ts));
    const { promise: passed, resolve: pass }: PromiseWithResolvers<void> = Promise.withResolvers();
    const barrier = (this.#barrier = { ts, behind, passed, pass });
    for (const watcher of behind) watcher.catchUp(ts);
    this.#arrive(barrier, undefined);
    await passed;
  }

  #arrive(barrier: Barrier, watcher: Watcher | undefined): void {
    if (watcher !== undefined) barrier.behind.delete(watcher);
    if (barrier.behind.size > 0) return;
    this.#barrier = undefined;
    for (const each of this.#watchers.values()) each.revision = barrier.ts;
    this.send({ header: { revision: barrier.ts }, watchId: NO_WATCH });
    barrier.pass();
  }

  /** Any other error ends the call, so that the client resumes its watches at another node. */
  #fail(watcher: Watcher, error: unknown): void {
    if (this.#watchers.get(watcher.id) !== watcher) return;
    if (error instanceof Compacted) this.#cancel(watcher, { compactRevision: error.revision });
    else if (isRefusal(error)) this.#cancel(watcher, { cancelReason: reasonOf(error) });
    else this.end(error);
  }

  #cancel(watcher: Watcher, why: Pick<WatchResponse, 'compactRevision' | 'cancelReason'>): void {
    const header = { revision: watcher.revision };
    this.send({ header, watchId: watcher.id, canceled: true, ...why });
    this.#remove(watcher);
  }

  #remove(watcher: Watcher): void {
    if (!this.#watchers.delete(watcher.id)) return;
    watcher.close();
    this.#count(-weightOf(watcher.request));
    this.memory.streams.giveBack(memoryOf(watcher.request));
    if (this.#barrier !== undefined) this.#arrive(this.#barrier, watcher);
  }

  #count(weight: number): void {
    this.#watchCount += weight;
    this.#registry.watchCount += weight;
  }

  #close(): void {
    this.#isEnded = true;
    this.#registry.streams.delete(this);
    for (const watcher of this.#watchers.values()) this.#remove(watcher);
  }
}

/**
 * Returns the timestamp above which a watch begins. A watch of the present needs no history, however old the revision.
 */
function startOf(startRevision: number, { reads }: KeyStore, state: StoreState): Timestamp {
  if (startRevision === 0 || startRevision > state.revision)
    return Math.min(Math.max(startRevision - 1, state.ts), TS_MAX - 1) as Timestamp;
  if (startRevision < state.compacted) throw new Compacted(state.compacted);
  return reads.history.timestampOf(startRevision - 1);
}

function weightOf({ key, rangeEnd }: WatchCreateRequest): number {
  return 1 + Math.floor((key.length + rangeEnd.length) / WATCH_KEY_BYTES);
}

function memoryOf({ key, rangeEnd }: WatchCreateRequest): number {
  return WATCH_BYTES + KEY_COPIES * (key.length + rangeEnd.length);
}

function isRefusal(error: unknown): error is EtcdError {
  if (!(error instanceof EtcdError)) return false;
  return error.status === 'PERMISSION_DENIED' || error.status === 'FAILED_PRECONDITION';
}

/** Clients compare the reason of a denied watch with the text that gRPC's Go library gives the error. */
function reasonOf({ status, message }: EtcdError): string {
  return status === 'PERMISSION_DENIED'
    ? `rpc error: code = PermissionDenied desc = ${message}`
    : message;
}
