/** The keys that were written in some spans between two timestamps. They come from a change feed, and spill to disk. */
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import { wholeSize } from '../../../base/kv/value-references.ts';
import { KEY_MIN, type Key, type Span } from '../../../base/span.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { EntrySorter } from '../indexes/entry-sorter.ts';
import { Yielder } from '../operator.ts';
import type { CopyPorts } from './copy-ports.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The most spans of one feed, because every pull lists them all. */
const SPANS_MAX = threshold('changed-keys.SPANS_MAX', 128, 1);

export class ChangedKeys {
  /** The number of changes. A key counts as often as it was written. */
  count = 0;
  readonly #ports: CopyPorts;
  /** A sorter can be read only once, so each pass has its own. An entry's value is the size of the row. */
  readonly #passes: Readonly<Record<'remove' | 'add', EntrySorter>>;
  #bytes = 0;

  constructor(ports: CopyPorts) {
    this.#ports = ports;
    this.#passes = {
      remove: new EntrySorter(KEY_MIN, ports),
      add: new EntrySorter(KEY_MIN, ports),
    };
  }

  /** Whether one transaction can make both passes. */
  get isSmall(): boolean {
    return this.count <= bulkSizes.sortedRows.value && this.#bytes <= bulkSizes.partBytes.value;
  }

  /** Adds the changes in `(after, upTo]`. The spans must be in key order, and `upTo` must be published. */
  *collect(spans: readonly Span[], after: Timestamp, upTo: Timestamp): Steps<void> {
    for (let at = 0; at < spans.length; at += SPANS_MAX.value)
      yield* this.#follow(spans.slice(at, at + SPANS_MAX.value), after, upTo);
  }

  *#follow(spans: readonly Span[], after: Timestamp, upTo: Timestamp): Steps<void> {
    const { kv, signal } = this.#ports;
    const sorters = Object.values(this.#passes);
    const yielder = new Yielder(this.#ports);
    const feed = kv.feed({
      spans,
      after,
      wantsOld: true,
      largeValues: 'none',
      isPrompt: true,
      signal,
    });
    try {
      feed.resolveSoon(upTo);
      for (let position = after; position < upTo;) {
        const { changes, resolved } = yield* wait(feed.next());
        for (const { key, ts, value, old } of changes) {
          if (ts > upTo) break;
          const bytes =
            key.length + Math.max(value ? wholeSize(key, value) : 0, old ? wholeSize(key, old) : 0);
          for (const sorter of sorters) sorter.add(key, String(bytes));
          this.count++;
          this.#bytes += bytes;
        }
        for (const sorter of sorters) yield* sorter.spillIfFull();
        yield* yielder.after(changes.length);
        position = resolved;
      }
    } finally {
      feed.close();
    }
  }

  /** Passes each key once to `visit`, in key order and in batches of a bounded size. Skips keys up to `after`. */
  *eachBatch(
    pass: 'remove' | 'add',
    after: Key | undefined,
    visit: (keys: readonly Key[]) => Steps<void>,
  ): Steps<void> {
    const sorter = this.#passes[pass];
    let keys: Key[] = [];
    let bytes = 0;
    for (let entries = yield* sorter.next(); entries; entries = yield* sorter.next()) {
      for (let i = 0; i < entries.count; i++) {
        const key = entries.key(i);
        if (after !== undefined && key <= after) continue;
        const isNew = key !== keys.at(-1);
        if (
          isNew &&
          (keys.length >= bulkSizes.sortedRows.value || bytes > bulkSizes.partBytes.value)
        ) {
          yield* visit(keys);
          [keys, bytes] = [[], 0];
        }
        if (isNew) keys.push(key);
        bytes += Number(entries.value(i).toString('latin1'));
      }
    }
    if (keys.length > 0) yield* visit(keys);
  }

  close(): void {
    for (const sorter of Object.values(this.#passes)) sorter.close();
  }
}
