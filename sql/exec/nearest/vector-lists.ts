/**
 * The entries of a vector index (ADR 0047). A row with a vector has one entry, in the list of its nearest centroid:
 *
 *   key:   table, index, list number, encoded primary key columns, end marker
 *   value: encoded primary key columns, and the vector's code (entry-values.ts)
 *
 * The centroids are in the index's descriptor, so an entry is a function of the row, as in every other index.
 */
import { asBuffer } from '../../../base/bytes.ts';
import { must } from '../../../base/assert.ts';
import type { IndexDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { indexedType } from '../../catalog/tables/index-classes.ts';
import { metricOf } from '../../catalog/tables/vector-indexes.ts';
import type { Datum, Row, Value } from '../../types/datum.ts';
import { Centroids } from './centroids.ts';
import { type Estimator, encodeResidual, residualEstimator } from './residual-codes.ts';
import { type VectorSpace, vectorSpaceOf } from './vector-space.ts';
import { isIdentical } from '../../types/identity.ts';

export const LIST_MARK_BYTES = 2;

/** Returns the bytes that follow the index prefix in the keys of a list. */
export function listMark(list: number): string {
  return String.fromCharCode(0x40 + (list >> 7), 0x40 + (list & 127));
}

interface Placed {
  readonly value: Value;
  readonly point: Float32Array;
  readonly list: number;
}

export class VectorLists {
  readonly space: VectorSpace;
  readonly centroids: Centroids;
  /** The key and the value of an entry are computed one after the other, and both need the list. */
  #last: Placed | undefined;

  constructor(table: TableDescriptor, index: IndexDescriptor) {
    this.space = vectorSpaceOf(indexedType(table, must(index.columns[0])), metricOf(index));
    const { width } = this.space;
    // A change of the column's type may have left centroids of another width.
    const stored = index.training?.width === width ? index.training.centroids : undefined;
    this.centroids = new Centroids(
      width,
      stored === undefined ? undefined : Buffer.from(stored, 'base64'),
    );
  }

  /** Returns undefined for a value that has no distance from the indexed ones. */
  pointOf(value: Datum): Float32Array | undefined {
    const point = value === null ? undefined : this.space.pointOf(value);
    return this.space.metric === 'cosine' && point?.every((each) => each === 0) ? undefined : point;
  }

  /** Returns the mark of the value's list, or nothing if the value has no entry. */
  keysOf([value = null]: Row): string[] {
    const placed = this.#place(value);
    return placed === undefined ? [] : [listMark(placed.list)];
  }

  /** Returns the value's code as a binary string. */
  codeOf([value = null]: Row): string {
    const placed = this.#place(value);
    if (placed === undefined) return '';
    const code =
      this.space.whole?.encode(placed.value) ??
      encodeResidual(placed.point, this.centroids.at(placed.list));
    return asBuffer(code).latin1Slice();
  }

  #place(value: Datum): Placed | undefined {
    if (value === null) return undefined;
    if (this.#last !== undefined && isIdentical(this.#last.value, value)) return this.#last;
    const point = this.pointOf(value);
    // The copy keeps no page of rows alive.
    const copy = value instanceof Uint8Array ? Buffer.from(value) : value;
    return (this.#last = point && { value: copy, point, list: this.centroids.nearest(point) });
  }

  /** Returns a function that prepares to estimate the distances from `query` to some entry values of a list. */
  estimators(query: Value, point: Float32Array): (list: number, bytes: Buffer) => Estimator {
    const { whole, metric } = this.space;
    if (whole === undefined)
      return (list, bytes) => residualEstimator(metric, point, this.centroids.at(list), bytes);
    const encoded = whole.encode(query);
    return (_list, bytes) => (start, end, out) => {
      out.low = out.high = whole.distance(bytes.subarray(start, end), encoded);
    };
  }
}
