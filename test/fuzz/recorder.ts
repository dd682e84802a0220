/**
 * Selects the fuzzer statements that `npm test` replays without PostgreSQL. A statement is recorded if it covers a
 * grammar template that no earlier one covered. Failing statements have separate coverage and count only if they are
 * short, because an error says little about a statement's other parts.
 */
import { FAILED } from './answer.ts';
import type { Statement, Tree } from './generator.ts';
import { render, treesIn } from './generator.ts';

export type Recorded =
  | (Statement & { readonly answer: string })
  | { readonly scene: readonly string[]; readonly answers: readonly string[] };

const FAILING_PARTS_MAX = 4;
const ANSWER_MAX = 1000;

export class Recorder {
  readonly #recorded: Recorded[] = [];
  readonly #covered = new Set<string>();
  /** Setup statements that must be recorded before the next query. */
  #pendingSetup: Recorded[] = [];

  /** Sets the statements that create the schema for the following queries. */
  prepare(schema: Recorded[]): void {
    this.#pendingSetup = schema;
  }

  query(tree: Tree, statement: Statement, answer: string): void {
    if (!this.#addsCoverage([tree], [answer], statement.values !== undefined)) return;
    this.#recorded.push(...this.#pendingSetup, { ...statement, answer });
    this.#pendingSetup = [];
  }

  scene(scene: readonly Tree[], answers: readonly string[]): void {
    if (this.#addsCoverage(scene, answers))
      this.#recorded.push({ scene: scene.map(render), answers });
  }

  copy(...recorded: Recorded[]): void {
    this.#recorded.push(...recorded);
  }

  text(): string {
    return this.#recorded.map((each) => `${JSON.stringify(each)}\n`).join('');
  }

  #addsCoverage(
    trees: readonly Tree[],
    answers: readonly string[],
    hasParameters = false,
  ): boolean {
    if (answers.some((answer) => answer.length > ANSWER_MAX)) return false;
    const uses = trees.flatMap((tree, i) => coverageKeysOf(tree, answers[i] ?? '', hasParameters));
    const isNew = uses.some((use) => !this.#covered.has(use));
    for (const use of uses) this.#covered.add(use);
    return isNew;
  }
}

/** Returns the coverage keys of a statement: the grammar templates that its answer actually tests. */
function coverageKeysOf(tree: Tree, answer: string, hasParameters: boolean): string[] {
  const parts = [...treesIn(tree)].map(({ sort, template }) => `${sort} ${template}`);
  if (answer.startsWith('ERROR')) {
    const code = FAILED.exec(answer)?.[1] ?? '';
    return parts.length > FAILING_PARTS_MAX ? [] : [`${code} ${parts.at(-1) ?? ''}`];
  }
  return hasParameters
    ? parts.filter((part) => part.includes("'")).map((part) => `$ ${part}`)
    : parts;
}
