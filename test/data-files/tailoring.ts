/** Applies the collation rules of a language, such as `&N<ñ<<<Ñ`, to the root table (Unicode Technical Standard 35). */
import { must } from '../../base/assert.ts';
import { COMMON, implicitPrimary } from '../../sql/types/collation/weight-tables.ts';
import type { Weights } from '../../sql/types/collation/weight-tables.ts';

export type Table = ReadonlyMap<string, readonly Weights[]>;

/** A weight of the root table, or one inserted next to it. `line` lists them in order, with that root weight. */
interface Weight {
  readonly base: number;
  readonly line: Weight[];
  /** The root weights of the next level under this weight. */
  readonly below: Map<number, Weight>;
  readonly isInserted: boolean;
}

interface Element {
  readonly levels: readonly Weight[];
  readonly letterCase: number;
}

const OPERAND = String.raw`(?:'[^']*'|\\.|[^&<=[#'\\])+`;
const TOKEN = new RegExp(
  String.raw`#[^\n]*|\[(?:[^[\]]|\[[^\]]*\])*\]|&|(?:<+|=)\*?|${OPERAND}`,
  'gu',
);
const SPACE = /[ \t\r\n\u200e\u200f]/g;
const LAST_TERTIARY = 3500;
const ATTRIBUTES: Readonly<Record<string, string>> = {
  caseFirst: 'kf',
  alternate: 'ka',
  reorder: 'kr',
};

export class Tailoring {
  readonly #attributes = new Map<string, string>();
  readonly #root: Table;
  readonly #lastRegular: number;
  readonly #primaries = new Map<number, Weight>();
  readonly #entries = new Map<string, readonly Element[]>();
  /** The rules with a context, such as `a|b`. They become contractions. */
  readonly #prefixed: { prefix: string; text: string; elements: readonly Element[] }[] = [];
  #position: readonly Element[] = [];
  #isBefore = false;

  constructor(root: Table, lastRegular: number, rules: string) {
    this.#root = root;
    this.#lastRegular = lastRegular;
    let operator = '';
    for (const [token] of rules.matchAll(TOKEN)) {
      if (token.startsWith('#') || token.replace(SPACE, '') === '') continue;
      if (token.startsWith('[')) this.#option(token.slice(1, -1).trim());
      else if (/^[&<=]/.test(token)) operator = token;
      else if (operator === '&')
        this.#position = this.#elementsOf(unquoted(token).normalize('NFD'));
      else {
        const level = operator.startsWith('=') ? 3 : operator.replace('*', '').length - 1;
        const operands = operator.endsWith('*') ? listed(token) : [unquoted(token)];
        for (const each of operands) this.#relate(level, each.normalize('NFD'));
      }
    }
    for (const { prefix, text, elements } of this.#prefixed)
      this.#entries.set(prefix + text, [...this.#elementsOf(prefix), ...elements]);
  }

  /** The settings in the notation of a language tag, such as `-kf-upper`. */
  get attributes(): string {
    return Array.from(this.#attributes, ([key, value]) => `-${key}-${value}`)
      .join('')
      .toLowerCase();
  }

  get table(): Table {
    const offsetOf = (weight: Weight): number =>
      weight.line.indexOf(weight) - weight.line.findIndex(({ isInserted }) => !isInserted);
    const weightsOf = ({ levels, letterCase }: Element): Weights => {
      const [, secondary = 0, tertiary = 0] = levels.map((each) => each.base + offsetOf(each));
      const primary = must(levels[0]);
      return [primary.base, offsetOf(primary), secondary, tertiary, letterCase];
    };
    return new Map(
      Array.from(this.#entries, ([text, elements]) => [text, elements.map(weightsOf)]),
    );
  }

  #option(text: string): void {
    const [name = '', ...values] = text.split(/\s+/);
    const attribute = ATTRIBUTES[name];
    if (attribute !== undefined) this.#attributes.set(attribute, values.join('-'));
    else if (name === 'backwards') this.#attributes.set('kb', 'true');
    else if (name === 'before') this.#isBefore = true;
    else if (text === 'last regular')
      this.#position = [this.#element([this.#lastRegular, 0, COMMON, COMMON, 0])];
    else if (text === 'last secondary ignorable')
      this.#position = [this.#element([0, 0, 0, LAST_TERTIARY, 0])];
    else if (text === 'last tertiary ignorable') this.#position = [this.#element([0, 0, 0, 0, 0])];
    else if (name === 'suppressContractions') {
      for (const key of this.#root.keys()) {
        if (key.length > 1 && values.join('').includes(key.charAt(0)))
          this.#entries.set(
            key,
            Array.from(key).flatMap((char) => this.#elementsOf(char)),
          );
      }
    } else if (!['normalization', 'optimize', 'strength'].includes(name))
      throw new Error(`unknown option ${text}`);
  }

  /** Gives the operand a weight next to the current position. Level 0 is the primary one, and level 3 changes none. */
  #relate(level: number, operand: string): void {
    const [, prefix, text = '', extension = ''] = must(
      /^(?:(.*)\x01)?([^\x02]*)\x02?(.*)$/su.exec(operand) ?? undefined,
    );
    // Rare ideographs would triple the size of the tables. U+FDD0 starts the markers of alphabetic indexes.
    if (/^[\ufdd0\u3400-\u4dbf\u{20000}-\u{3ffff}]/u.test(text)) return;
    if (level < 3) {
      const at = this.#position.findLastIndex(({ levels }) =>
        levels.slice(0, level + 1).some(({ base }) => base > 0),
      );
      const { levels } = this.#position[at] ?? this.#element([0, 0, 0, LAST_TERTIARY, 0]);
      const neighbor = must(levels[level]);
      const weight: Weight = { ...neighbor, below: new Map(), isInserted: true };
      weight.line.splice(weight.line.lastIndexOf(neighbor) + (this.#isBefore ? 0 : 1), 0, weight);
      const own = this.#descend([...levels.slice(0, level), weight], [COMMON, COMMON].slice(level));
      this.#position = [
        ...this.#position.slice(0, Math.max(0, at)),
        { levels: own, letterCase: 0 },
      ];
    }
    this.#isBefore = false;
    const elements = [...this.#withCases(text), ...this.#elementsOf(extension)];
    if (prefix === undefined) this.#entries.set(text, elements);
    else this.#prefixed.push({ prefix, text, elements });
  }

  /** Returns the current position with the cases of the letters of `text`. Its last letter stands for all the rest. */
  #withCases(text: string): Element[] {
    const isLetter = ({ levels }: Element): boolean => levels[0]?.base !== 0;
    const cases = this.#elementsOf(text, new Map())
      .filter(isLetter)
      .map(({ letterCase }) => letterCase);
    const last = this.#position.findLastIndex(isLetter);
    return this.#position.map((element, i) => {
      const isMixed = i === last && new Set(cases).size > 1;
      return { ...element, letterCase: isMixed ? 1 : isLetter(element) ? (cases.shift() ?? 0) : 0 };
    });
  }

  #elementsOf(text: string, entries = this.#entries): readonly Element[] {
    for (let end = text.length; end > 0; end--) {
      const head = text.slice(0, end);
      const found = entries.get(head) ?? this.#root.get(head)?.map((each) => this.#element(each));
      if (found !== undefined) return [...found, ...this.#elementsOf(text.slice(end), entries)];
    }
    const [char] = text;
    if (char === undefined) return [];
    const element = this.#element([
      implicitPrimary(must(char.codePointAt(0))),
      0,
      COMMON,
      COMMON,
      0,
    ]);
    return [element, ...this.#elementsOf(text.slice(char.length), entries)];
  }

  #element([primary, , secondary, tertiary, letterCase]: Weights): Element {
    return { levels: this.#descend([], [primary, secondary, tertiary]), letterCase };
  }

  #descend(levels: Weight[], bases: readonly number[]): Weight[] {
    for (const base of bases) {
      const known = levels.at(-1)?.below ?? this.#primaries;
      const weight: Weight = known.getOrInsertComputed(base, () => ({
        base,
        line: [],
        below: new Map(),
        isInserted: false,
      }));
      if (weight.line.length === 0) weight.line.push(weight);
      levels.push(weight);
    }
    return levels;
  }
}

/** Removes quotes, escapes and spaces. The syntax characters `|`, `/` and `-` become U+0001 to U+0003. */
function unquoted(token: string): string {
  return token
    .replace(/'([^']*)'|\\([^uU])|[^'\\]+/gu, (plain, quoted?: string, escaped?: string) => {
      if (quoted !== undefined) return quoted || "'";
      return (
        escaped ??
        plain
          .replace(SPACE, '')
          .replace(/[|/-]/g, (char) => String.fromCharCode('|/-'.indexOf(char) + 1))
      );
    })
    .replace(/\\u\w{4}|\\U\w{8}/g, (escape) => String.fromCodePoint(parseInt(escape.slice(2), 16)));
}

/** Returns the characters of a list such as `a-fx`. */
function listed(token: string): string[] {
  const expanded = unquoted(token).replace(/(.)\x03(.)/gu, (_, from: string, to: string) => {
    const [first = 0, last = 0] = [from.codePointAt(0), to.codePointAt(0)];
    return String.fromCodePoint(
      ...Array.from({ length: last - first + 1 }, (_each, i) => first + i),
    );
  });
  return Array.from(expanded);
}
