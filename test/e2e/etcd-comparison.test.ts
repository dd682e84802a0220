/**
 * Sends the same random requests to a real etcd and to a cluster, and compares the answers. Revisions are compared by
 * their order. `ETCD_STEPS` sets the number of requests.
 */
import { once } from 'node:events';
import http2 from 'node:http2';
import process from 'node:process';
import { afterAll, describe, expect, it } from 'vitest';
import { seededRandom } from '../../src/app/sim/world.ts';
import { bytesOf, EtcdOperations, type Message } from '../support/etcd-operations.ts';
import { GrpcClient, type GrpcStream } from '../support/etcd-wire.ts';
import { freePorts } from '../support/free-ports.ts';
import { ProcessCluster } from '../support/process-cluster.ts';
import { RealEtcd, wantsEtcd } from '../support/real-etcd.ts';
import { PROPERTY_SEED } from '../support/property-runs.ts';

const STEPS = Number(process.env.ETCD_STEPS ?? 500);
const WATCH_STEPS = 50;
const NOT_COMPARED = new Set(['clusterId', 'memberId', 'raftTerm']);
const SENTINEL = { key: bytesOf('z') };

interface Event {
  readonly type?: number;
  readonly kv: { readonly key: string; readonly modRevision: number };
}

/** Copies a message, with its revisions and byte strings converted. */
function convert(
  value: unknown,
  revisionOf: (revision: number) => number,
  isRequest: boolean,
): unknown {
  if (Array.isArray(value)) return value.map((each) => convert(each, revisionOf, isRequest));
  if (Buffer.isBuffer(value)) return isRequest ? value : value.toString('latin1');
  if (typeof value !== 'object' || value === null) return value;
  const fields = Object.entries(value).map(([name, field]): [string, unknown] => [
    name,
    /revision$/i.test(name) && Number(field) > 0
      ? revisionOf(Number(field))
      : convert(field, revisionOf, isRequest),
  ]);
  return Object.fromEntries(fields.filter(([name]) => !NOT_COMPARED.has(name)));
}

/** One of the two systems. Its requests and responses have ordinals as revisions. */
class Side {
  readonly #clients: readonly GrpcClient[];
  readonly #revisions = [0];
  readonly #ordinals = new Map<number, number>();
  #turn = 0;

  constructor(ports: readonly number[]) {
    this.#clients = ports.map((port) => new GrpcClient(http2.connect(`http://127.0.0.1:${port}`)));
    // A broken connection shows as a call without a status.
    for (const { session } of this.#clients) session.on('error', () => undefined);
  }

  get revision(): number {
    return this.#revisions.length - 1;
  }

  close(): void {
    for (const { session } of this.#clients) session.destroy();
  }

  async call(method: string, request: Message): Promise<Message> {
    const { status, message, responses } = await this.#client().call(method, this.#sent(request));
    if (status !== 0) return { status, message };
    const revision = Number((responses[0]!.header as Message).revision);
    if (revision > this.#revisions.at(-1)!)
      this.#ordinals.set(revision, this.#revisions.push(revision) - 1);
    return comparable(method, this.#received(responses[0]!));
  }

  async watch(request: Message): Promise<GrpcStream> {
    const stream = this.#client().open('Watch/Watch');
    stream.send(this.#sent({ createRequest: request }));
    await stream.untilResponses(1);
    return stream;
  }

  /**
   * Ends a watch once it has reached `revision`. Returns its events, or the revision of the compaction that ended it.
   */
  async events(stream: GrpcStream, revision: number): Promise<Event[] | number> {
    for (; ; await once(stream.raw, 'data')) {
      const responses = stream.responses.map((each) => this.#received(each));
      const events = responses.flatMap((each) => (each.events ?? []) as Event[]);
      const compacted = responses.at(-1)?.compactRevision as number | undefined;
      if (compacted === undefined && events.at(-1)?.kv.modRevision !== revision) continue;
      stream.raw.close();
      return compacted ?? events;
    }
  }

  #client(): GrpcClient {
    return this.#clients[this.#turn++ % this.#clients.length]!;
  }

  #sent(request: Message): Message {
    const revisions = this.#revisions;
    return convert(
      request,
      (ordinal) => revisions[ordinal] ?? revisions.at(-1)! + 1,
      true,
    ) as Message;
  }

  #received(response: Message): Message {
    return convert(
      response,
      (revision) => this.#ordinals.get(revision) ?? -revision,
      false,
    ) as Message;
  }
}

/** Removes what depends on timing, or on the order of a Go map. */
function comparable(method: string, response: Message): Message {
  const sorted = (list: unknown): string[] =>
    ((list ?? []) as unknown[]).map((each) => JSON.stringify(each)).sort();
  if (method === 'Lease/LeaseKeepAlive') return { ...response, header: undefined };
  if (method === 'Lease/LeaseLeases') return { ...response, leases: sorted(response.leases) };
  if (method !== 'Lease/LeaseTimeToLive') return response;
  return { ...response, TTL: Math.sign(Number(response.TTL)), keys: sorted(response.keys) };
}

/** Whether a transaction may write a key twice, which etcd's check overlooks. Quorate reports only the net change. */
function mayWriteTwice(request: Message): boolean {
  const text = JSON.stringify(request);
  const escapesCheck = /requestTxn|"rangeEnd":\{"type":"Buffer","data":\[0\]/.test(text);
  return escapesCheck && text.includes('requestPut') && text.includes('requestDeleteRange');
}

describe.runIf(wantsEtcd())('compared with etcd', () => {
  const cleanups: (() => unknown)[] = [];
  afterAll(async () => {
    for (const cleanup of cleanups.reverse()) await cleanup();
  });

  it(
    `answers ${STEPS} random requests alike (seed ${PROPERTY_SEED})`,
    { timeout: 60_000 + STEPS * 100 },
    async () => {
      const real = await RealEtcd.start();
      cleanups.push(() => real.stop());
      const ports = await freePorts(2);
      const cluster = await ProcessCluster.start({
        nodes: ports.length,
        prepare: ({ id }) =>
          Promise.resolve({ prefix: [], flags: ['--etcd-port', String(ports[id - 1])] }),
      });
      cleanups.push(() => cluster.stop());
      const [etcd, quorate] = [new Side([real.port]), new Side(ports)];
      cleanups.push(
        () => etcd.close(),
        () => quorate.close(),
      );

      const operations = new EtcdOperations(seededRandom(PROPERTY_SEED));
      const writtenTwice = new Set<number>();
      let compacted = 0;
      const compare = async (method: string, request: Message): Promise<void> => {
        // etcd 3.4 crashes if a put keeps the value or lease of a key that its transaction has deleted.
        if (mayWriteTwice(request) && /"ignore\w+":true/.test(JSON.stringify(request))) return;
        const [expected, actual] = await Promise.all([
          etcd.call(method, request),
          quorate.call(method, request),
        ]);
        expect(actual, `${method} ${JSON.stringify(convert(request, Number, false))}`).toEqual(
          expected,
        );
        if (etcd.revision > operations.revision && mayWriteTwice(request))
          writtenTwice.add(etcd.revision);
        if (method === 'KV/Compact' && expected.status === undefined)
          compacted = Number(request.revision);
        operations.revision = etcd.revision;
      };
      const inKeyOrder = (events: Event[] | number): unknown =>
        typeof events === 'number'
          ? events
          : events
              .filter(({ kv }) => !writtenTwice.has(kv.modRevision))
              .sort(
                ({ kv: a }, { kv: b }) => a.modRevision - b.modRevision || (a.key < b.key ? -1 : 1),
              );

      await compare('KV/Range', SENTINEL);
      for (let step = 0; step < STEPS; step += WATCH_STEPS) {
        const watch = operations.watch();
        // etcd 3.4 loses the deletes of the compaction revision.
        if (watch.startRevision === compacted && compacted > 0) watch.startRevision = compacted + 1;
        const streams = await Promise.all([etcd.watch(watch), quorate.watch(watch)]);
        for (let i = 0; i < WATCH_STEPS; i++) await compare(...operations.next());
        await compare('KV/Put', SENTINEL);
        await compare('KV/DeleteRange', SENTINEL);
        const last = etcd.revision - ((watch.filters as number[]).includes(1) ? 1 : 0);
        const [expected, actual] = await Promise.all([
          etcd.events(streams[0], last),
          quorate.events(streams[1], last),
        ]);
        expect(inKeyOrder(actual), JSON.stringify(convert(watch, Number, false))).toEqual(
          inKeyOrder(expected),
        );
        // etcd cancels a watch that has not caught up with a compaction, so compactions happen only between watches.
        for (let i = 0; i < 2; i++)
          if (operations.chance(0.3)) await compare('KV/Compact', operations.compaction());
      }
      expect(etcd.revision).toBeGreaterThan(STEPS / 5);
    },
  );
});
