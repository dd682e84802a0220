/**
 * A client of etcd's Watch service. It has several watches on one stream, asks for progress, reads slowly at times, and
 * resumes at other nodes. Each response must bring a watch exactly up to the revision in its header.
 */
import type { KeyRange } from '../../../../../sql/coord/keys/key-requests.ts';
import { must } from '../../../../../base/assert.ts';
import { reached } from '../../../../../base/sim-hooks/probe.ts';
import type { ResponseStream, WatchRequest, WatchResponse } from '../../../etcd/etcd-api.ts';
import { inCallback, requireEqual, requireThat } from './coord-run.ts';
import { failureOf } from './etcd-nodes.ts';
import type { CallStart } from './key-checker.ts';
import type { EtcdSetting } from './key-clients.ts';
import { isInRange, plain, type ModelEvent } from './key-model.ts';

/** The id in the answer to a progress request. */
const ALL_WATCHES = -1n;

interface Watch {
  readonly range: KeyRange;
  readonly prevKv: boolean;
  /** Every event up to this revision has been delivered. Undefined before the first response. */
  position?: number;
}

export class KeyWatches {
  readonly #setting: EtcdSetting;
  /** The id of a watch is its index plus one. */
  readonly #watches: readonly Watch[];

  constructor(setting: EtcdSetting, ranges: readonly KeyRange[]) {
    this.#setting = setting;
    this.#watches = ranges.map((range, i) => ({ range, prevKv: i % 2 === 0 }));
  }

  /** Opens one stream, and asks for progress `rounds` times. Returns whether all its requests were answered. */
  async follow(node: number, rounds: number): Promise<boolean> {
    const { run, nodes, keys } = this.#setting;
    const stream = {
      active: new Set<Watch>(),
      start: keys.begin(),
      isOpen: true,
      isComplete: false,
    };
    const responses: ResponseStream<WatchResponse> = {
      send: (response) => {
        if (stream.isOpen) inCallback(() => this.#receive(response, stream.active, stream.start));
        return !run.happens(0.1);
      },
      drained: () => run.pauseUpTo(500),
      end: (error) => {
        stream.isOpen = false;
        inCallback(() => failureOf(error));
      },
    };
    await nodes.connect(node, async (connection) => {
      const opened = await connection((api, call) => api.watch(responses, call));
      const ask = async (request: WatchRequest): Promise<boolean> => {
        if (opened.kind !== 'ok' || !stream.isOpen) return false;
        stream.start = keys.begin();
        return (await connection(() => opened.value.onRequest(request))).kind === 'ok';
      };
      for (const index of this.#watches.keys()) if (!(await ask(this.#creation(index)))) return;
      for (let left = rounds; left > 0; left--) {
        await run.pauseUpTo(1500);
        if (!(await ask({ progressRequest: {} }))) return;
      }
      stream.isComplete = stream.isOpen;
      await run.pauseUpTo(500);
    });
    stream.isOpen = false;
    return stream.isComplete;
  }

  #creation(index: number): WatchRequest {
    const { range, prevKv, position = -1 } = must(this.#watches[index]);
    const options = { prevKv, progressNotify: true, filters: [], fragment: false };
    return {
      createRequest: {
        ...range,
        ...options,
        startRevision: position + 1,
        watchId: BigInt(index + 1),
      },
    };
  }

  /** `start` belongs to the stream's last request. */
  #receive(response: WatchResponse, active: Set<Watch>, start: CallStart): void {
    const { keys } = this.#setting;
    const { revision } = response.header;
    if (response.watchId === ALL_WATCHES) {
      requireThat(response.canceled !== true, `a watch was refused: ${response.cancelReason}`);
      keys.noteRevision(revision, 'the answer to a progress request', start);
      for (const watch of active) this.#advance(watch, response);
      return;
    }
    const watch = must(this.#watches[Number(response.watchId) - 1]);
    if (response.created === true) {
      if (watch.position === undefined) keys.noteRevision(revision, 'a new watch', start);
      watch.position ??= revision;
      active.add(watch);
    } else if (response.canceled === true) {
      const { compactRevision = 0, cancelReason } = response;
      requireThat(compactRevision > 0, `a watch was canceled: ${cancelReason}`);
      reached('etcd: a watch was compacted');
      keys.noteCompacted(must(watch.position) + 1, 'a watch');
      watch.position = compactRevision - 1;
      active.delete(watch);
    } else {
      keys.noteRevision(revision, 'a watch response');
      this.#advance(watch, response);
    }
  }

  #advance(watch: Watch, { header: { revision }, events = [] }: WatchResponse): void {
    const { run, keys } = this.#setting;
    const after = must(watch.position);
    requireThat(revision >= after, `a watch at revision ${after} went back to ${revision}`);
    watch.position = revision;
    const isDue = ({ kv }: ModelEvent): boolean =>
      kv.modRevision > after && kv.modRevision <= revision && isInRange(watch.range, kv.key);
    run.defer(() => {
      const due = keys.model.events.filter(isDue);
      const expected = watch.prevKv ? due : due.map(({ type, kv }) => ({ type, kv }));
      requireEqual(
        plain(events),
        plain(expected),
        `the list of events from ${after} to ${revision}`,
      );
    });
  }
}
