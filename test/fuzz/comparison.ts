/**
 * Differential testing: sends the same statement to Quorate and PostgreSQL and compares the answers. Separates real
 * differences from those that SQL's unspecified evaluation order allows, and shrinks a failing statement to a minimal
 * one.
 */
import type { Client } from './answer.ts';
import { FAILED, REFUSED, answerTo, answersTo, isInternal } from './answer.ts';
import type { Statement, Tree } from './generator.ts';
import { ROWS, expressionsOf, render, smallerVariants, treesIn } from './generator.ts';

export interface Compared {
  readonly text: string;
  readonly ours: string;
  readonly theirs: string;
}

const SHRINKS_MAX = 300;
const VARIANTS_MAX = 100;

/**
 * Returns why the answers cannot be compared, or undefined if they can. The possible reasons are:
 * - Quorate does not support the feature.
 * - PostgreSQL cannot infer the type of a parameter, which Quorate treats as text.
 * - PostgreSQL timed out.
 */
export function refusalIn({ ours, theirs }: Compared): string | undefined {
  // Casting NaN to an integer also fails with 0A000, but that is a bad value rather than a missing feature.
  if (codeOf(ours) === REFUSED && !ours.includes('cannot convert')) return ours;
  if (isInternal(ours)) return undefined;
  return ['42P18', '57014'].includes(codeOf(theirs) ?? '') ? `PostgreSQL: ${theirs}` : undefined;
}

export const isSame = ({ ours, theirs }: Compared): boolean => ours === theirs && !isInternal(ours);

export class Comparison {
  readonly #ours: Client;
  readonly #theirs: Client;

  constructor(ours: Client, theirs: Client) {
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

  /** Runs a scene on both servers and returns their answers, up to and including the first difference. */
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

  /**
   * Returns true if the difference comes from evaluation order, which SQL leaves unspecified, so both servers are
   * right.
   */
  async isDueToEvaluationOrder(tree: Tree, compared: Compared): Promise<boolean> {
    const variants = smallerVariants(tree);
    return (
      (await this.#hasBothErrors(compared, variants, (each) => this.ask({ text: render(each) }))) ||
      (await this.#isDueToSkippedRows(tree, compared)) ||
      (await this.#isDueToUnneededPart(tree, compared))
    );
  }

  async isSceneDueToEvaluationOrder(scene: readonly Tree[], compared: Compared): Promise<boolean> {
    if (isDueToBadValue(compared) && /^(.*\n)?(UPDATE|DELETE|INSERT 0) 0$/.test(compared.ours))
      return true;
    return this.#hasBothErrors(compared, smallerScenes(scene), (each) =>
      this.#lastComparison(each),
    );
  }

  smallest(tree: Tree, compared: Compared): Promise<Tree> {
    return this.#shrink(tree, compared, smallerVariants, (each) =>
      this.ask({ text: render(each) }),
    );
  }

  smallestScene(scene: readonly Tree[], compared: Compared): Promise<readonly Tree[]> {
    return this.#shrink(scene, compared, smallerScenes, (each) => this.#lastComparison(each));
  }

  async #lastComparison(scene: readonly Tree[]): Promise<Compared> {
    return (await this.play(scene)).at(-1) ?? { text: '', ours: '', theirs: '' };
  }

  /**
   * Returns true if the statement has two errors and each server reported a different one. The evidence is a smaller
   * variant for which PostgreSQL also reports Quorate's error.
   */
  async #hasBothErrors<T>(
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
   * Returns true if the servers differ only in which expressions they evaluated for which rows, so that one hit a bad
   * value that the other skipped. Both must agree on every expression evaluated alone, and each reported error must
   * occur in one of those evaluations.
   */
  async #isDueToSkippedRows(tree: Tree, compared: Compared): Promise<boolean> {
    if (!/\bfrom t\b|^explain/.test(render(tree)) || !isDueToBadValue(compared)) return false;
    const met = new Set<string>();
    for (const part of expressionsOf(tree)) {
      if (part.sort === 'aggregate') continue;
      const answers = await this.#evaluateOverRows(render(part));
      if (!answers.every(isSame)) return false;
      for (const { ours } of answers) met.add(ours);
    }
    return failuresOf(compared).every((failure) => met.has(failure));
  }

  /**
   * Returns true if only one server evaluated a failing subexpression that the result does not need. Both must agree
   * that the subexpression fails on its own. Quorate is not excused in a statement with CASE or COALESCE, which
   * guarantee lazy evaluation.
   */
  async #isDueToUnneededPart(tree: Tree, compared: Compared): Promise<boolean> {
    const text = render(tree);
    const isOurs = FAILED.test(compared.ours);
    if (!isDueToBadValue(compared) || (isOurs && /\b(case|coalesce)\b/.test(text))) return false;
    const hasRows = /\bfrom t\b/.test(text);
    const open = new Set(failuresOf(compared));
    for (const part of treesIn(tree)) {
      const alone = hasRows
        ? await this.#evaluateOverRows(render(part))
        : [await this.ask({ text: `select ${render(part)}` })];
      for (const each of alone.filter(isSame)) open.delete(each.ours);
      if (open.size === 0) return this.#isResultConfirmed(tree, compared);
    }
    return false;
  }

  /**
   * Checks the server that succeeded: both servers must return its rows for some smaller variant of the statement.
   * Returns true if both servers failed.
   */
  async #isResultConfirmed(tree: Tree, { ours, theirs }: Compared): Promise<boolean> {
    const answer = [ours, theirs].find((each) => !FAILED.test(each));
    if (answer === undefined) return true;
    const rowsOf = (text: string): string => text.replace(/^(\$ .*\n)?.*\n/, '');
    let tries = 0;
    for (const variant of smallerVariants(tree)) {
      if (++tries > VARIANTS_MAX) break;
      const compared = await this.ask({ text: render(variant) });
      if (isSame(compared) && rowsOf(compared.ours) === rowsOf(answer)) return true;
    }
    return false;
  }

  /**
   * Evaluates an expression over table `t` on both servers. If it fails, evaluates it row by row, because the servers
   * may visit rows in different orders.
   */
  async #evaluateOverRows(expression: string): Promise<Compared[]> {
    const text = `select id, (${expression}) from t`;
    const all = await this.ask({ text });
    if (failuresOf(all).length === 0) return [all];
    const answers: Compared[] = [];
    for (let id = 0; id < ROWS; id++)
      answers.push(await this.ask({ text: `${text} where id = ${id}` }));
    return answers;
  }

  /**
   * Greedily shrinks a failing input. A candidate must keep the same errors, or lack of errors, as the original,
   * because another kind of difference might be a permitted one.
   */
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

/** Classifies a comparison by each server's outcome: its SQLSTATE, or `answer` if it succeeded. */
export function kindOf({ ours, theirs }: Compared): string {
  return [ours, theirs].map((answer) => codeOf(answer) ?? 'answer').join(' ');
}

function failuresOf({ ours, theirs }: Compared): string[] {
  return [ours, theirs].filter((answer) => FAILED.test(answer));
}

function codeOf(answer: string): string | undefined {
  return FAILED.exec(answer)?.[1];
}

/** Returns true if one server failed on a bad value, while the other succeeded or failed on another bad value. */
function isDueToBadValue(compared: Compared): boolean {
  // `unistr()` and `convert()` report bad values in class 42, so treat those errors as data exceptions.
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
    for (const less of smallerVariants(tree)) yield scene.with(i, less);
  }
}
