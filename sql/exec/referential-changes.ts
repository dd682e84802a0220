/**
 * The changes of one table as its foreign keys see them: rows that refer to others, and rows that others may refer to and
 * that are gone. Told by the writer of the table row by row, taken by `ReferentialWork`.
 */
import { must } from '../../src/base/assert.ts';
import type { Key } from '../../src/base/span.ts';
import type { Steps } from '../../src/base/steps.ts';
import type { Row } from '../types/datum.ts';
import type { ReadContext } from '../types/format-context.ts';
import type { DeferredConstraints } from './deferred-constraints.ts';
import type { ForeignKeyLink } from './foreign-key-link.ts';
import type { IndexCodec } from './table-codec.ts';
import type { RowWatcher } from './table-writer.ts';

/** Rows that were written and refer to one. */
export interface WrittenReference {
  readonly link: ForeignKeyLink;
  /** Undefined: there can be no such row. */
  readonly to: Key | undefined;
  /** Their own keys. */
  readonly rowKeys: Key[];
  /** The first of them. */
  readonly row: Row;
  readonly order: number;
}

/** A row that is deleted, or has another key now. */
export interface GoneRow {
  /** Under which it was found by those who refer to it. */
  readonly key: Key;
  readonly before: Row;
  readonly after: Row | undefined;
  readonly order: number;
}

/** A row that was written with a key which is to be its own at the end. */
export interface ClaimedKey {
  readonly index: IndexCodec;
  readonly row: Row;
  readonly order: number;
}

export interface Round {
  readonly claimed: readonly ClaimedKey[];
  readonly gone: readonly { readonly link: ForeignKeyLink; readonly rows: readonly GoneRow[] }[];
  readonly written: readonly WrittenReference[];
}

/** After so many rows it is looked whether what they refer to is there, and these are let go. */
const ROWS_HELD_MAX = 5000;
/** Keys that are remembered as being there. */
const SEEN_MAX = 100_000;

export class ReferentialChanges implements RowWatcher {
  readonly #outgoing: readonly ForeignKeyLink[];
  readonly #incoming: readonly ForeignKeyLink[];
  readonly #keys: readonly IndexCodec[];
  readonly #ctx: ReadContext;
  readonly #deferred: DeferredConstraints;
  readonly #missing: (written: readonly WrittenReference[]) => Steps<WrittenReference[]>;
  #written = new Map<ForeignKeyLink, Map<Key | undefined, WrittenReference>>();
  #gone = new Map<ForeignKeyLink, GoneRow[]>();
  /** By what their entries begin with. */
  #claimed = new Map<string, ClaimedKey>();
  readonly #seen = new Set<Key>();
  #order = 0;
  #held = 0;

  constructor(
    links: {
      readonly outgoing: readonly ForeignKeyLink[];
      readonly incoming: readonly ForeignKeyLink[];
      /** Of deferrable keys and exclusion constraints. */
      readonly keys: readonly IndexCodec[];
    },
    { ctx, deferred }: { readonly ctx: ReadContext; readonly deferred: DeferredConstraints },
    missing: (written: readonly WrittenReference[]) => Steps<WrittenReference[]>,
  ) {
    this.#outgoing = links.outgoing;
    this.#incoming = links.incoming;
    this.#keys = links.keys;
    this.#ctx = ctx;
    this.#deferred = deferred;
    this.#missing = missing;
  }

  inserted(row: Row, key: Key): void {
    this.#order++;
    for (const link of this.#outgoing) this.#refers(link, row, key);
    for (const index of this.#keys) this.#claims(index, row);
  }

  updated(before: Row, after: Row, keys: { readonly before: Key; readonly after: Key }): void {
    this.#order++;
    for (const index of this.#keys) {
      const isChanged = index.index.isInverted
        ? index.ordinals.some((ordinal) => before[ordinal] !== after[ordinal])
        : index.entry(before, '')?.key !== index.entry(after, '')?.key;
      if (isChanged) this.#claims(index, after);
    }
    for (const link of this.#incoming) this.#leaves(link, before, after);
    for (const link of this.#outgoing) {
      const refersElsewhere = !isSame(
        link.referenceOf(before, this.#ctx),
        link.referenceOf(after, this.#ctx),
      );
      const isMoved = keys.before !== keys.after;
      if (refersElsewhere || (isMoved && this.#deferred.isUnchecked(link.key, keys.before))) {
        this.#refers(link, after, keys.after);
      }
    }
  }

  removed(row: Row): void {
    this.#order++;
    for (const link of this.#incoming) this.#leaves(link, row, undefined);
  }

  /** Bounds what is held: of most rows it is soon known that what they refer to is there. */
  *rest(): Steps<void> {
    if (this.#held < ROWS_HELD_MAX) return;
    this.#held = 0;
    const written = this.#takeWritten();
    const missing = new Set(yield* this.#missing(written));
    if (this.#seen.size > SEEN_MAX) this.#seen.clear();
    for (const each of written) {
      if (missing.has(each)) this.#of(each.link).set(each.to, each);
      else if (each.to !== undefined) this.#seen.add(each.to);
    }
  }

  /** What has come since it was asked last. */
  take(): Round {
    const gone = [...this.#gone].map(([link, rows]) => ({ link, rows }));
    this.#gone = new Map();
    this.#held = 0;
    // Whatever is done next may take away what was seen.
    this.#seen.clear();
    const claimed = [...this.#claimed.values()];
    this.#claimed = new Map();
    return { gone, written: this.#takeWritten(), claimed };
  }

  #takeWritten(): WrittenReference[] {
    const written = [...this.#written.values()].flatMap((references) => [...references.values()]);
    this.#written = new Map();
    return written;
  }

  #of(link: ForeignKeyLink): Map<Key | undefined, WrittenReference> {
    let references = this.#written.get(link);
    if (references === undefined) {
      references = new Map();
      this.#written.set(link, references);
    }
    return references;
  }

  #claims(index: IndexCodec, row: Row): void {
    if (!index.has(row) || index.mayRepeat(row)) return;
    const { key } = must(index.entry(row, ''), 'an entry of a constraint');
    // Without an order all rows have one key.
    this.#claimed.set(index.index.isInverted ? key + this.#order : key, {
      index,
      row,
      order: this.#order,
    });
  }

  #refers(link: ForeignKeyLink, row: Row, rowKey: Key): void {
    const reference = link.referenceOf(row, this.#ctx);
    if (reference === 'nothing') return;
    const to = typeof reference === 'object' ? reference.key : undefined;
    if (to !== undefined && this.#seen.has(to)) return;
    this.#held++;
    const references = this.#of(link);
    const known = references.get(to);
    if (known === undefined) {
      references.set(to, { link, to, rowKeys: [rowKey], row, order: this.#order });
    } else known.rowKeys.push(rowKey);
  }

  #leaves(link: ForeignKeyLink, before: Row, after: Row | undefined): void {
    const key = link.keyOf(before);
    if (key === undefined || (after !== undefined && link.keyOf(after) === key)) return;
    const gone = { key, before, after, order: this.#order };
    const others = this.#gone.get(link);
    if (others === undefined) this.#gone.set(link, [gone]);
    else others.push(gone);
  }
}

function isSame(
  a: ReturnType<ForeignKeyLink['referenceOf']>,
  b: ReturnType<ForeignKeyLink['referenceOf']>,
): boolean {
  if (typeof a === 'object' && typeof b === 'object') return a.key === b.key;
  return a === b && a !== 'impossible';
}
