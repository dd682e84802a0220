/**
 * Describes a statement of a transaction block to its transaction, which decides on reservations (TXN-22).
 *
 * A statement is identified by its fingerprint and those of the two data statements before it in the block. An ORM
 * sends the same `SELECT` for a row that it shows and for one that it changes, and the context often tells them apart.
 * Fingerprints are computed only when a statement reads a table.
 */
import type { StatementFacts } from '../../../base/kv/reservations.ts';
import type { StatementTraits } from '../statements/statement-traits.ts';
import type { BlockReplayer } from './block-replayer.ts';
import type { Fingerprint } from './fingerprints.ts';
import type { Settings } from '../settings/settings.ts';
import type { SharedState } from '../node/shared-state.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Later statements of a block take no reservations, which bounds the texts that it keeps. */
const STATEMENTS_MAX = threshold('statement-facts.STATEMENTS_MAX', 256, 1);
/** A longer statement is identified by its first `HEAD_LENGTH` characters. */
const TEXT_MAX = threshold('statement-facts.TEXT_MAX', 8192, 16);
const HEAD_LENGTH = threshold('statement-facts.HEAD_LENGTH', 32, 4);
const COMMITTING = /;\s*(?:commit|end)[\s;]*$/i;

interface DescribedSession {
  readonly shared: Pick<SharedState, 'fingerprints'>;
  readonly settings: Settings;
  readonly block:
    | {
        readonly isExplicit: boolean;
        readonly isReadOnly: boolean;
        readonly revision: number | undefined;
        lastFacts: BlockStatementFacts | undefined;
      }
    | undefined;
  readonly replayer: Pick<BlockReplayer, 'acceptsOffers'> | undefined;
}

/**
 * Returns undefined unless the statement's reads may take reservations. It is `source`, or lies at `place` in it. `text`
 * may be only its beginning.
 */
export function factsOf(
  ctx: DescribedSession,
  text: string,
  { dataStatement }: StatementTraits,
  source: string,
  place?: { readonly start: number; readonly end: number },
): BlockStatementFacts | undefined {
  const { block } = ctx;
  if (block?.isExplicit !== true || block.isReadOnly || block.revision !== undefined)
    return undefined;
  const previous = block.lastFacts;
  if (ctx.settings.parsed.reservationTimeoutMs === 0) return undefined;
  if ((previous?.position ?? 0) >= STATEMENTS_MAX.value) return undefined;
  const start = place?.start ?? 0;
  const end = place?.end ?? source.length;
  let whole = text;
  if (text.length < end - start)
    whole = source.length <= TEXT_MAX.value ? source.slice(start, end) : headOf(text);
  const endsBlock = end < source.length && COMMITTING.test(source.slice(-HEAD_LENGTH.value));
  const facts = new BlockStatementFacts(ctx, whole, endsBlock, previous);
  facts.hasEffects = dataStatement !== 'query';
  return (block.lastFacts = facts);
}

/** Keeps only words, because the cut may fall inside a token. */
function headOf(text: string): string {
  return text.slice(0, HEAD_LENGTH.value).replaceAll(/[^a-z_]/gi, ' ');
}

export class BlockStatementFacts implements StatementFacts {
  /** The number of the statement among the data statements of its block, from 1. */
  readonly position: number;
  readonly endsBlock: boolean;
  isExempt = false;
  waitedTableIds: number[] | undefined;
  /** True if it may write or call a routine, so that it cannot simply be stopped and run again. */
  hasEffects = false;
  readonly #ctx: DescribedSession;
  readonly #text: string;
  readonly #previous: BlockStatementFacts | undefined;
  #fingerprint: Fingerprint | undefined;

  constructor(
    ctx: DescribedSession,
    text: string,
    endsBlock: boolean,
    previous: BlockStatementFacts | undefined,
  ) {
    this.position = (previous?.position ?? 0) + 1;
    this.endsBlock = endsBlock;
    this.#ctx = ctx;
    this.#text = text;
    this.#previous = previous;
  }

  get identity(): string {
    const previous = this.#previous;
    if (previous === undefined) return this.#own.id;
    const earlier = previous.#previous;
    return this.#own.id + previous.#own.id + (earlier === undefined ? '' : earlier.#own.id);
  }

  get isLocking(): boolean {
    return this.#own.isLocking;
  }

  get mayReplay(): boolean {
    return !this.hasEffects && !this.isLocking && this.#ctx.replayer?.acceptsOffers === true;
  }

  get #own(): Fingerprint {
    return (this.#fingerprint ??= this.#ctx.shared.fingerprints.of(this.#text));
  }
}
