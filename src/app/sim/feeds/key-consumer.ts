/** Checks key-value feeds against the applied commits: each change once, in order, and with the right old value. */
import type { FeedBatch, FeedChange } from '../../../../base/kv/kv-feed.ts';
import { formatKey, type Span } from '../../../../base/span.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { Violation } from '../workload.ts';
import type { CommitLog } from './commit-log.ts';
import type { Consumer, Delivery } from './consumer.ts';
import type { NodeVisit } from './node-visit.ts';

function hexOf(value: Uint8Array | undefined): string {
  return value === undefined ? 'none' : Buffer.from(value).toString('hex');
}

export class KeyConsumer implements Consumer {
  readonly spans: readonly Span[];
  readonly #log: CommitLog;
  readonly #wantsOld: boolean;

  constructor(log: CommitLog, spans: readonly Span[], wantsOld: boolean) {
    this.spans = spans;
    this.#log = log;
    this.#wantsOld = wantsOld;
  }

  open(visit: NodeVisit, after: Timestamp, isPrompt: boolean): Promise<() => Promise<Delivery>> {
    const { kv, signal } = visit;
    const feed = kv.feed({ spans: this.spans, after, wantsOld: this.#wantsOld, isPrompt, signal });
    let before: FeedBatch = { changes: [], resolved: after };
    return Promise.resolve(async () => {
      const { changes, resolved } = await visit.call(() => feed.next());
      // Prepend the beginning of the transaction that the last batch left unfinished.
      const unfinished = before.changes.filter(({ ts }) => ts > before.resolved);
      const batch = { changes: [...unfinished, ...changes], resolved };
      this.#check(before.resolved, batch);
      before = batch;
      return { resolved, newest: changes.at(-1)?.ts };
    });
  }

  #check(after: Timestamp, { changes, resolved }: FeedBatch): void {
    const last = changes.at(-1);
    const isUnfinished = last !== undefined && last.ts > resolved;
    const expected = this.#log
      .changesIn(this.spans, after, isUnfinished ? last.ts : resolved)
      .filter(({ ts, key }) => !isUnfinished || ts < last.ts || key <= last.key)
      .map((change) => (this.#wantsOld ? change : { ...change, old: undefined }));
    for (let i = 0; i < Math.max(changes.length, expected.length); i++) {
      const [found, wanted] = [describe(changes[i]), describe(expected[i])];
      if (found === wanted) continue;
      throw new Violation(
        `a feed from ${after} to ${resolved} delivered ${found}, but the applied commits have ${wanted}`,
      );
    }
  }
}

function describe(change: FeedChange | undefined): string {
  if (change === undefined) return 'no further change';
  const { key, ts, value, old } = change;
  return `key ${formatKey(key)} at ${ts} (${hexOf(old)} -> ${hexOf(value)})`;
}
