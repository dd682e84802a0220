/** Generates, varies and shrinks the queries of the planner fuzzer. */
import type { Random } from '../../../base/env/env.ts';
import type { Query } from '../../../bench/plans/execution.ts';
import type { Tree } from '../generator.ts';
import { render, treesIn } from '../generator.ts';
import { PARAMETER_CASTS, PLANNER_GRAMMAR } from './grammar.ts';
import { READER } from './schema.ts';

type Choose = (templates: readonly string[]) => string;

const DEPTH_MAX = 2;

function grow(sort: string, depth: number, choose: Choose): Tree {
  const all = PLANNER_GRAMMAR[sort];
  if (all === undefined) throw new Error(`the grammar has no rule "${sort}"`);
  const left = sort.startsWith('nested') ? depth - 1 : depth;
  const template = choose(left > 0 ? all : all.filter((each) => !each.includes('#nested')));
  const parts = [...template.matchAll(/#(\w+)/g)].map(([, part]) => grow(part!, left, choose));
  return { sort, template, parts };
}

function chooser(random: Random): Choose {
  return (templates) => templates[random.int(0, templates.length - 1)]!;
}

export function randomScript(random: Random): Tree {
  return grow('script', random.int(1, DEPTH_MAX), chooser(random));
}

function mapValues(tree: Tree, change: (value: Tree) => Tree): Tree {
  if (tree.sort in PARAMETER_CASTS) return change(tree);
  return { ...tree, parts: tree.parts.map((part) => mapValues(part, change)) };
}

/** Returns the same query with other values, which may run on the cached plan of the first. */
export function withOtherValues(script: Tree, random: Random): Tree {
  return mapValues(script, ({ sort }) => grow(sort, 0, chooser(random)));
}

export function queryOf(script: Tree, hasParameters: boolean): Query {
  const values: (string | null)[] = [];
  const toParameter = ({ sort, template }: Tree): Tree => {
    const n = values.push(template.startsWith('null') ? null : template.replaceAll("'", ''));
    const casts = PARAMETER_CASTS[sort]!;
    return { sort, template: `$${n}${casts[n % casts.length]!}`, parts: [] };
  };
  const { parts } = hasParameters ? mapValues(script, toParameter) : script;
  const [first = '', text = ''] = parts.map(render);
  const before = first + (text.includes('secured') ? `set local role ${READER}; ` : '');
  return { text, values, before: before === '' ? undefined : before };
}

/** Returns the simpler trees that can replace `tree`: the simplest of its sort, and its own descendants. */
function replacementsOf(tree: Tree): Tree[] {
  const simplest = grow(tree.sort, 0, (templates) => templates[0]!);
  const inner = [...treesIn(tree)].filter(
    (each) =>
      each !== tree && (each.sort === tree.sort || (tree.sort === 'rel' && each.sort === 'keyed')),
  );
  return [simplest, ...inner].filter((each) => render(each) !== render(tree));
}

/** Simplifies each part in turn, from the outside in, as far as the whole still fails. */
export async function shrink(tree: Tree, fails: (whole: Tree) => Promise<boolean>): Promise<Tree> {
  for (const simpler of replacementsOf(tree)) {
    if (await fails(simpler)) return shrink(simpler, fails);
  }
  let { parts } = tree;
  for (const [i, part] of tree.parts.entries()) {
    const least = await shrink(part, (each) => fails({ ...tree, parts: parts.with(i, each) }));
    parts = parts.with(i, least);
  }
  return { ...tree, parts };
}

/** Returns the templates that distinguish a script from the simplest one, apart from its values. */
export function featuresOf(script: Tree): string[] {
  return [...treesIn(script)]
    .filter(
      ({ sort, template }) => !(sort in PARAMETER_CASTS) && template !== PLANNER_GRAMMAR[sort]![0],
    )
    .map(({ template }) => template);
}
