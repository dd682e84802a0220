/** Compares the references of the newest rows with the stored pieces of large values. */
import { referencesOf } from '../../../base/kv/value-references.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import type { Mvcc } from '../mvcc.ts';
import type { MvccScanResult } from '../mvcc-types.ts';
import { isPieceKey, pieceKeysOf, rowKeyOf, withPieces } from './piece-keys.ts';

type Store = Pick<Mvcc, 'newest' | 'scan'>;
import { threshold } from '../../../base/thresholds.ts';

const BATCH_ROWS = threshold('check-values.BATCH_ROWS', 2000, 2);
const BATCH_BYTES = threshold('check-values.BATCH_BYTES', 1 << 20, 100);

/** A piece is `missing` if its row references it, and `orphaned` if it is stored although its row does not. */
export function faultOf(store: Store, piece: Key): 'missing' | 'orphaned' | undefined {
  const key = rowKeyOf(piece);
  const references = referencesOf(key, store.newest(key)?.value);
  const isReferenced = references.some((each) => pieceKeysOf(each).includes(piece));
  if (isReferenced === (store.newest(piece)?.value !== undefined)) return undefined;
  return isReferenced ? 'missing' : 'orphaned';
}

/**
 * Returns a faulty piece for each of the first `rowsMax` rows that have one. A piece may seem faulty while a commit is
 * being applied or replayed. `pause` runs between batches.
 */
export function* faultyPieces(
  store: Store,
  span: Span,
  rowsMax: number,
  pause: () => Steps<void>,
): Steps<Key[]> {
  const found = new Map<Key, Key>();
  for (const { start, end } of withPieces(span)) {
    for (let from: Key | undefined = start; from !== undefined && found.size < rowsMax;) {
      const { rows, resume }: MvccScanResult = yield* wait(
        store.scan({ start: from, end }, TS_MAX, {
          limitRows: BATCH_ROWS.value,
          limitBytes: BATCH_BYTES.value,
        }),
      );
      for (const { key, value } of rows) {
        const pieces = isPieceKey(key) ? [key] : referencesOf(key, value).flatMap(pieceKeysOf);
        if (pieces.length === 0) continue;
        const faulty = pieces.find((piece) => faultOf(store, piece) !== undefined);
        if (faulty !== undefined) found.set(rowKeyOf(key), faulty);
        yield* pause();
      }
      from = resume;
      yield* pause();
    }
  }
  return [...found.values()].slice(0, rowsMax);
}
