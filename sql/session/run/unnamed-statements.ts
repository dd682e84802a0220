/**
 * Remembers unnamed prepared statements by their text. Most drivers send Parse again for every execution, and the
 * statement then starts with its description and plan, as a named one does. The cache is shared by the sessions of a
 * node, and is bounded by count and by bytes.
 */
import { isReady } from './plan-cache.ts';
import type { PreparedStatement } from './prepared-statement.ts';
import type { Settings } from '../settings/settings.ts';
import type { TxnCatalog } from '../../catalog/store/txn-catalog.ts';
import type { CachePool } from '../../../base/cache/cache-pool.ts';
import { SizedCache } from '../../../base/cache/sized-cache.ts';
import { threshold } from '../../../base/thresholds.ts';

const TEXTS_MAX = threshold('unnamed-statements.TEXTS_MAX', 1024, 1);
/** ORMs name every column, so their statements are long. */
const TEXT_LENGTH_MAX = threshold('unnamed-statements.TEXT_LENGTH_MAX', 16 << 10, 16);

interface Session {
  readonly settings: Settings;
  readonly block: { readonly isFailed: boolean; readonly catalog: TxnCatalog } | undefined;
}

export class UnnamedStatements {
  /** An entry counts the bytes of its plan, which it keeps alive after the plan cache has evicted it. */
  readonly #byText: SizedCache<PreparedStatement>;

  constructor(pool: CachePool, textsMax = TEXTS_MAX.value) {
    this.#byText = new SizedCache(textsMax, pool, ({ ready }) => ready?.known.isValid !== true);
  }

  /** Returns a new statement for a Parse message, if an earlier one's plan is valid for this session. */
  find(text: string, typeOids: readonly number[], session: Session): PreparedStatement | undefined {
    const { block } = session;
    if (!session.settings.parsed.hasStandardStrings && text.includes('\\')) return undefined;
    if (block !== undefined && (block.isFailed || block.catalog.isPrivate)) return undefined;
    const known = text.length > TEXT_LENGTH_MAX.value ? undefined : this.#byText.get(text);
    if (known?.ready === undefined || !isReady(known.ready, session.settings)) return undefined;
    if (known.typeOids?.length !== typeOids.length) return undefined;
    for (let i = 0; i < typeOids.length; i++)
      if (known.typeOids[i] !== typeOids[i]) return undefined;
    return copyOf(known);
  }

  /** Called when a statement is about to run with its `ready` plan. */
  note(prepared: PreparedStatement): void {
    const { text, parsed, typeOids, description, ready } = prepared;
    if (typeOids === undefined || ready === undefined || text.length > TEXT_LENGTH_MAX.value)
      return;
    if (parsed?.cutNames !== undefined || parsed?.asOf !== undefined) return;
    // The description is older than the plan if the schema has changed since Parse.
    const { plan, bytes } = ready.known;
    if (description?.parameterTypes !== plan.parameterTypes) return;
    if (prepared.declaredTypes.filter(Boolean).length > typeOids.filter(Boolean).length) return;
    this.#byText.set(text, copyOf(prepared), bytes);
  }

  clear(): void {
    this.#byText.clear();
  }
}

function copyOf(prepared: PreparedStatement): PreparedStatement {
  const { text, parsed, typeOids, declaredTypes, description, ready, key } = prepared;
  return { text, parsed, typeOids, declaredTypes, description, ready, key };
}
