/** Identifies a statement by its words, whatever its constants are. */
import { md5Hex } from '../../functions/crypto/digests.ts';
import { liftLiterals } from '../../parser/literals.ts';
import { shapeOf } from '../../parser/statement-shape.ts';
import { CachePool } from '../../../base/cache/cache-pool.ts';
import { SizedCache } from '../../../base/cache/sized-cache.ts';
import { threshold } from '../../../base/thresholds.ts';

const KNOWN_TEXTS_MAX = threshold('fingerprints.KNOWN_TEXTS_MAX', 512, 1);

const LOCKING = /(?:^|\0)(?:insert|update|delete|merge|share)(?:\0|$)/;

export interface Fingerprint {
  readonly id: string;
  /** True if the statement writes or has a locking clause. Row locks then make its executions queue. */
  readonly isLocking: boolean;
}

/** Caches the fingerprints of statement texts, for all sessions of a node. */
export class Fingerprints {
  readonly #known: SizedCache<Fingerprint>;

  constructor(pool = new CachePool()) {
    this.#known = new SizedCache(KNOWN_TEXTS_MAX.value, pool);
  }

  of(written: string): Fingerprint {
    let known = this.#known.get(written);
    if (known !== undefined) return known;
    const text = liftLiterals(written)?.text ?? written;
    known = this.#known.get(text);
    if (known !== undefined) return known;
    // Parameters count as constants, and a list of values or rows as one of them, whatever its length.
    const words = shapeOf(text)
      .words.replaceAll(/\$\d+/g, '?')
      .replaceAll(/\?(?:\0,\0\?)+/g, '?')
      .replaceAll(/(\0\([^()]*\))(?:\0,\1)+/g, '$1');
    const id = md5Hex(Buffer.from(words, 'utf8')).slice(0, 10);
    const fingerprint = { id, isLocking: LOCKING.test(words) };
    this.#known.set(text, fingerprint, written.length);
    return fingerprint;
  }
}
