/**
 * The extents that hold replaced rows (replace-rows.ts). To callers, such a row looks like any other older version.
 *
 * Several large changes of the same rows leave history extents that overlap. They are kept in *layers*. The extents of
 * one layer are in key order and do not overlap, so a read merges one source for each layer.
 */
import type { Key, Span } from '../../../base/span.ts';
import type { Extent } from './extent.ts';
import { extentAt, extentsIn, withExtent } from './extent.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Rows that would need a further layer are stored individually, because every layer slows down reads of the history. */
const LAYERS_MAX = threshold('history-extents.LAYERS_MAX', 16, 1);

/** Immutable, because snapshots keep a reference to it. */
export class HistoryExtents {
  readonly layers: readonly (readonly Extent[])[];

  constructor(layers: readonly (readonly Extent[])[] = []) {
    this.layers = layers;
  }

  at(key: Key): Extent[] {
    return this.layers.flatMap((layer) => extentAt(layer, key) ?? []);
  }

  allIn(span: Span): Extent[] {
    return this.layers.flatMap((layer) => extentsIn(layer, span));
  }

  hasRoomFor(span: Span): boolean {
    return this.layers.length < LAYERS_MAX.value || this.#freeLayer(span) >= 0;
  }

  with(extent: Extent): HistoryExtents {
    const at = this.#freeLayer(extent);
    if (at < 0) return new HistoryExtents([...this.layers, [extent]]);
    return new HistoryExtents(this.layers.with(at, withExtent(this.layers[at] ?? [], extent)));
  }

  map(change: (layer: readonly Extent[]) => readonly Extent[]): HistoryExtents {
    return new HistoryExtents(this.layers.map(change).filter(({ length }) => length > 0));
  }

  #freeLayer(span: Span): number {
    return this.layers.findIndex((layer) => extentsIn(layer, span).length === 0);
  }
}
