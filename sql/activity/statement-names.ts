/**
 * Gives statements their query id and their text without constants. A name is remembered with the cached syntax tree or
 * plan, so that a statement that runs again is neither scanned nor hashed.
 */
import { md5Hex } from '../functions/crypto/digests.ts';
import type { ParsedStatement } from '../parser/ast/ast-statement.ts';
import type { StatementShape } from '../parser/statement-shape.ts';
import { shapeOf, utilityShapeOf } from '../parser/statement-shape.ts';
import type { Plan } from '../plan/statement-planner.ts';
import { plannedOf } from '../parser/planned-statement.ts';
import type { CachePool } from '../../base/cache/cache-pool.ts';
import { SizedCache } from '../../base/cache/sized-cache.ts';
import { threshold } from '../../base/thresholds.ts';

/** Maximum length of a statement's text, in characters. */
const TEXT_MAX = 16 * 1024;
/** An INSERT without parameters is cut sooner, because a long one is a list of rows and is never sent again. */
const LITERAL_INSERT_MAX = 2048;
/** Size of the caches of short texts, as written and without their constants. */
const KNOWN_MAX = threshold('statement-names.KNOWN_MAX', 2048, 1);
const KNOWN_TEXT_MAX = threshold('statement-names.KNOWN_TEXT_MAX', 2048, 16);

export interface StatementName {
  /** The query id, as 16 hexadecimal digits. */
  readonly id: string;
  readonly text: string;
  /** The position of the entry that this statement last counted in. It is only a hint. */
  slot: number;
}

export class StatementNames {
  readonly #byOwner = new WeakMap<Plan | ParsedStatement, StatementName>();
  readonly #byText: SizedCache<StatementName>;
  readonly #byShown: SizedCache<StatementName>;

  constructor(pool: CachePool) {
    this.#byText = new SizedCache(KNOWN_MAX.value, pool);
    this.#byShown = new SizedCache(KNOWN_MAX.value, pool);
  }

  /** Returns the name of a statement of `text`. Without `parsed`, the text is a single query or change. */
  of(text: string, parsed: ParsedStatement | undefined, ran: Plan | undefined): StatementName {
    // The plan of a utility statement belongs to the query inside it.
    const plan = ran && (parsed === undefined || plannedOf(parsed.statement)) ? ran : undefined;
    const known = (plan && this.#byOwner.get(plan)) ?? (parsed && this.#byOwner.get(parsed));
    if (known !== undefined) return known;
    const name = this.#named(
      parsed === undefined ? shapeOf(text.slice(0, TEXT_MAX)) : shapeOfParsed(text, parsed),
    );
    if (plan !== undefined) this.#byOwner.set(plan, name);
    if (parsed !== undefined) this.#byOwner.set(parsed, name);
    return name;
  }

  /** Returns the name of a statement of which only the text is left. */
  ofText(text: string): StatementName {
    const known = this.#byText.get(text);
    if (known !== undefined) return known;
    const name = this.#named(shapeOf(text.slice(0, TEXT_MAX)));
    if (text.length <= KNOWN_TEXT_MAX.value) this.#byText.set(text, name, 2 * text.length);
    return name;
  }

  #named({ words, shown }: StatementShape): StatementName {
    const known = this.#byShown.get(shown);
    if (known !== undefined) return known;
    // A list of values or of rows counts as the same statement, whatever its length.
    const general = words
      .replaceAll(/\$\d+/g, '?')
      .replaceAll(/(\0in\0\(|\0array\0\[)\0\?(?:\0,\0\?)*/g, '$1')
      .replaceAll(/(\0values(\0\([^()]*\)))(?:\0,\2)+(?:\0,(?:\0\([^()]*)?$)?/g, '$1\0,');
    const id = md5Hex(Buffer.from(general, 'utf8')).slice(0, 16);
    // The text is copied, because a slice would keep the whole client message in memory.
    const name = { id, text: Buffer.from(shown.slice(0, TEXT_MAX)).toString(), slot: 0 };
    if (shown.length <= KNOWN_TEXT_MAX.value) this.#byShown.set(name.text, name, shown.length);
    return name;
  }
}

function shapeOfParsed(
  source: string,
  { statement, start, end, parameterCount }: ParsedStatement,
): StatementShape {
  if (statement.kind === 'do') {
    const { shown, words } = utilityShapeOf(statement.body.slice(0, TEXT_MAX));
    return { shown: `DO $$ ${shown} $$`, words: `do\0${words}` };
  }
  const isBulk = statement.kind === 'insert' && parameterCount === 0;
  const text = source.slice(start, Math.min(end, start + (isBulk ? LITERAL_INSERT_MAX : TEXT_MAX)));
  return plannedOf(statement) === undefined ? utilityShapeOf(text) : shapeOf(text);
}
