/** Asks both servers the same, tells differences from liberties, and finds the least that shows one. */
import type { WireClient } from '../../src/client/wire-client.ts';
import { FAILED, REFUSED, answerTo, answersTo } from './answer.ts';
import type { Statement, Tree } from './generator.ts';
import { ROWS, expressionsOf, render, smaller, treesIn } from './generator.ts';

export interface Compared {
  readonly text: string;
  readonly ours: string;
  readonly theirs: string;
}

const INTERNAL = 'XX000';
const SHRINKS_MAX = 300;
const VARIANTS_MAX = 100;

/** Quorate has no such thing; or it takes a parameter of any type for text, where Postgres asks for a cast; or Postgres was slow. */
export function refusalIn({ ours, theirs }: Compared): string | undefined {
  // NaN as an integer has the code too, but is a bad value.
  if (codeOf(ours) === REFUSED && !ours.includes('cannot convert')) return ours;
  if (codeOf(ours) === INTERNAL) return undefined;
  return ['42P18', '57014'].includes(codeOf(theirs) ?? '') ? `PostgreSQL: ${theirs}` : undefined;
}

export const isSame = ({ ours, theirs }: Compared): boolean => ours === theirs;

export class Comparison {
  readonly #ours: WireClient;
  readonly #theirs: WireClient;

  constructor(ours: WireClient, theirs: WireClient) {
    this.#ours = ours;
    this.#theirs = theirs;
  }

  async ask(statement: Statement): Promise<Compared> {
    const [ours, theirs] = await Promise.all([
      answerTo(this.#ours, statement),
      answerTo(this.#theirs, statement),
    ]);
    return { text: statement.text, ours, theirs };
  }

  /** The answers of both to a scene, up to where they part. */
  async play(scene: readonly Tree[]): Promise<Compared[]> {
    const texts = scene.map((tree) => render(tree));
    const [ours, theirs] = await Promise.all([
      answersTo(this.#ours, texts),
      answersTo(this.#theirs, texts),
    ]);
    const answers = ours.map((our, i) => ({
      text: texts[i] ?? '',
      ours: our,
      theirs: theirs[i] ?? '',
    }));
    const parted = answers.findIndex((each) => !isSame(each));
    return parted < 0 ? answers : answers.slice(0, parted + 1);
  }

  /** Both servers are right, as a statement's parts may be looked at in any order. */
  async isOfOrder(tree: Tree, compared: Compared): Promise<boolean> {
    const variants = smaller(tree);
    return (
      (await this.#hasBothFaults(compared, variants, (each) => this.ask({ text: render(each) }))) ||
      (await this.#isOfRows(tree, compared)) ||
      (await this.#isOfUnneededPart(tree, compared))
    );
  }

  async isSceneOfOrder(scene: readonly Tree[], compared: Compared): Promise<boolean> {
    if (isOfValues(compared) && /^(.*\n)?(UPDATE|DELETE|INSERT 0) 0$/.test(compared.ours))
      return true;
    return this.#hasBothFaults(compared, smallerScenes(scene), (each) => this.#end(each));
  }

  smallest(tree: Tree, compared: Compared): Promise<Tree> {
    return this.#shrink(tree, compared, smaller, (each) => this.ask({ text: render(each) }));
  }

  smallestScene(scene: readonly Tree[], compared: Compared): Promise<readonly Tree[]> {
    return this.#shrink(scene, compared, smallerScenes, (each) => this.#end(each));
  }

  async #end(scene: readonly Tree[]): Promise<Compared> {
    return (await this.play(scene)).at(-1) ?? { text: '', ours: '', theirs: '' };
  }

  /** A statement that is wrong in two ways: without the other, Postgres too complains of what Quorate has found. */
  async #hasBothFaults<T>(
    { ours, theirs }: Compared,
    variants: Iterable<T>,
    ask: (variant: T) => Promise<Compared>,
  ): Promise<boolean> {
    if (!FAILED.test(ours) || !FAILED.test(theirs)) return false;
    let tries = 0;
    for (const variant of variants) {
      if (++tries > VARIANTS_MAX) break;
      const compared = await ask(variant);
      if (isSame(compared) && compared.ours === ours) return true;
    }
    return false;
  }

  /**
   * Which expressions of a query on a table are evaluated, and for which rows, is up to each server. So one may meet a bad value
   * that the other does not, as long as both think the same of each expression alone, and one of these fails so.
   */
  async #isOfRows(tree: Tree, compared: Compared): Promise<boolean> {
    if (!/\bfrom t\b|^explain/.test(render(tree)) || !isOfValues(compared)) return false;
    const met = new Set<string>();
    for (const part of expressionsOf(tree)) {
      if (part.sort === 'aggregate') continue;
      const answers = await this.#inRows(render(part));
      if (!answers.every(isSame)) return false;
      for (const { ours } of answers) met.add(ours);
    }
    return failuresOf(compared).every((failure) => met.has(failure));
  }

  /** Only one of them computes a part that the answer does not need, and that is bad to both. CASE promises not to. */
  async #isOfUnneededPart(tree: Tree, compared: Compared): Promise<boolean> {
    const text = render(tree);
    const isOurs = FAILED.test(compared.ours);
    if (!isOfValues(compared) || (isOurs && /\b(case|coalesce)\b/.test(text))) return false;
    const hasRows = /\bfrom t\b/.test(text);
    const open = new Set(failuresOf(compared));
    for (const part of treesIn(tree)) {
      const alone = hasRows
        ? await this.#inRows(render(part))
        : [await this.ask({ text: `select ${render(part)}` })];
      for (const each of alone.filter(isSame)) open.delete(each.ours);
      if (open.size === 0) return this.#isRightWithout(tree, compared);
    }
    return false;
  }

  /** The answer that one of them gave is that of both for a statement without what the other has met. */
  async #isRightWithout(tree: Tree, { ours, theirs }: Compared): Promise<boolean> {
    const answer = [ours, theirs].find((each) => !FAILED.test(each));
    if (answer === undefined) return true;
    const rowsOf = (text: string): string => text.replace(/^(\$ .*\n)?.*\n/, '');
    let tries = 0;
    for (const variant of smaller(tree)) {
      if (++tries > VARIANTS_MAX) break;
      const compared = await this.ask({ text: render(variant) });
      if (isSame(compared) && rowsOf(compared.ours) === rowsOf(answer)) return true;
    }
    return false;
  }

  /** Row by row where it fails: which is met first is up to them too. */
  async #inRows(expression: string): Promise<Compared[]> {
    const text = `select id, (${expression}) from t`;
    const all = await this.ask({ text });
    if (failuresOf(all).length === 0) return [all];
    const answers: Compared[] = [];
    for (let id = 0; id < ROWS; id++)
      answers.push(await this.ask({ text: `${text} where id = ${id}` }));
    return answers;
  }

  /** Of those that fail with the same words, or do not, as the first one does: another difference may have an excuse. */
  async #shrink<T>(
    from: T,
    compared: Compared,
    smallerThan: (from: T) => Iterable<T>,
    ask: (candidate: T) => Promise<Compared>,
  ): Promise<T> {
    let best = from;
    for (let tries = 0; tries < SHRINKS_MAX;) {
      let found: T | undefined;
      for (const candidate of smallerThan(best)) {
        if (++tries > SHRINKS_MAX) break;
        const next = await ask(candidate);
        if (isSame(next) || kindOf(next) !== kindOf(compared)) continue;
        if (failuresOf(next).join() !== failuresOf(compared).join()) continue;
        found = candidate;
        break;
      }
      if (found === undefined) break;
      best = found;
    }
    return best;
  }
}

/** How each of them ended. */
export function kindOf({ ours, theirs }: Compared): string {
  return [ours, theirs].map((answer) => codeOf(answer) ?? 'answer').join(' ');
}

function failuresOf({ ours, theirs }: Compared): string[] {
  return [ours, theirs].filter((answer) => FAILED.test(answer));
}

function codeOf(answer: string): string | undefined {
  return FAILED.exec(answer)?.[1];
}

/** One of them met a value that it cannot take, and the other answered or met another. */
function isOfValues(compared: Compared): boolean {
  // What unistr() and convert() cannot take has codes of another class.
  const asData = (answer: string): string =>
    answer.replace(/42\d+(?= invalid Unicode| default conversion)/, '22000');
  const kind = kindOf({
    ...compared,
    ours: asData(compared.ours),
    theirs: asData(compared.theirs),
  });
  return (
    kind !== 'answer answer' && /^(22|54000|0A000|answer)\w* (22|54000|0A000|answer)\w*$/.test(kind)
  );
}

function* smallerScenes(scene: readonly Tree[]): Iterable<readonly Tree[]> {
  for (let i = scene.length - 1; i > 0; i--) yield scene.toSpliced(i, 1);
  for (const [i, tree] of scene.entries()) {
    for (const less of smaller(tree)) yield scene.with(i, less);
  }
}
