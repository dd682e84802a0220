/** Renders a plan for EXPLAIN, with the structure and names that tools for PostgreSQL expect. */
import type { Cost } from '../../optimize/cost.ts';
import type { CostOf } from './explain-costs.ts';
import { streamCost } from './explain-costs.ts';
import type { Analysis, Fact } from './explain-facts.ts';
import {
  actualFact,
  costFact,
  namedFact,
  summaryFacts,
  usageFacts,
  memoryFacts,
} from './explain-facts.ts';
import type { ExplainFormat, ExplainValue } from './explain-formats.ts';
import { formatExplainValue } from './explain-formats.ts';
import type { Measured } from './measured-node.ts';
import { withConstants, withoutConstants } from './format-scalar.ts';

export interface Explained {
  /**
   * The node's title, such as `Scan on t` or `Hash Join (left)`. It must have no other parentheses, because plan
   * viewers parse those as estimates.
   */
  readonly title: string;
  /** Detail lines, such as `Filter: (v > 1)`. */
  readonly details: readonly string[];
  readonly children: readonly Explained[];
  /** Plans that may replace this one during execution. Each is shown only if it has run. */
  readonly fallbacks?: readonly Explained[] | undefined;
  readonly subplans?: readonly ExplainedSubplan[] | undefined;
  readonly rows: number;
  readonly width?: number | undefined;
  /** Defaults to `streamCost`. */
  readonly cost?: CostOf | undefined;
  readonly measured?: Measured | undefined;
}

/** The plan of a WITH query or of a subquery in an expression. */
export interface ExplainedSubplan {
  readonly plan: Explained;
  readonly cte?: string;
  /** True if the subplan runs for each outer row. */
  readonly isRepeated: boolean;
  /** The plan that runs once instead, if there turn out to be many outer rows. */
  readonly hashed?: Explained | undefined;
}

export interface ExplainRenderOptions {
  readonly format: ExplainFormat;
  /** The execution route that the statement would take now, such as `latest read`. */
  readonly route: string;
  readonly analysis?: Analysis | undefined;
  readonly hasCosts?: boolean | undefined;
  readonly hasBuffers?: boolean | undefined;
  readonly hasTimes?: boolean | undefined;
  /** Set for EXPLAIN (MEMORY). */
  readonly planningBytes?: number | undefined;
  readonly hasSummary?: boolean | undefined;
  /** Renders the constants and parameters in a detail. Defaults to `withConstants`. */
  readonly shown?: typeof withConstants | undefined;
}

/** Everything that EXPLAIN reports about a node, independent of the output format. */
interface Described extends Cost {
  readonly rows: number;
  /** In the text format, `head` goes on the node's own line and `body` on the lines below it. */
  readonly head: readonly Fact[];
  readonly body: readonly Fact[];
  readonly below: readonly Below[];
}

interface Below {
  readonly node: Described;
  readonly relationship: string;
  /** The label of a subplan, such as `SubPlan 1`. Absent for an ordinary child. */
  readonly name?: string;
}

/** `ineligibility` says why the statement has no row program. */
export function explained(
  plan: Explained,
  how: ExplainRenderOptions,
  ineligibility?: string,
): readonly string[] {
  const { format, analysis, route } = how;
  // The root of a data-modifying statement is not instrumented, so it reports the totals of the statement.
  const measured = plan.measured ?? (analysis && whole(analysis));
  const root = describe({ ...plan, measured }, how, { subplans: 0 });
  const memory = how.planningBytes === undefined ? [] : memoryFacts(how.planningBytes);
  const last = [
    namedFact('Route', route),
    ...(analysis ? summaryFacts(analysis, how, memory) : memory),
  ];
  if (ineligibility !== undefined) last.unshift(namedFact('No Row Program', ineligibility));
  // Add a blank line, because plan viewers treat an unknown unindented line as a continuation of the previous one.
  const gap = how.hasCosts === true || analysis !== undefined ? [''] : [];
  if (format === 'text') return [...linesOf(root, ''), ...gap, ...textsOf(last)];
  return [formatExplainValue(format, { Plan: objectOf(root), ...fieldsOf(last) })];
}

/** A plan as the statement statistics keep it. */
export class PlanOutline {
  readonly #plan: Explained;
  readonly #hasNames: boolean;
  #signature = 0;

  /** The names of a partition plan's tables and indexes vary with the parameters, and are left out of its signature. */
  constructor(plan: Explained, isPartitionPlan: boolean) {
    this.#plan = plan;
    this.#hasNames = !isPartitionPlan;
  }

  /** A hash of the plan's nodes, never 0. Plans that differ only in their constants have the same signature. */
  get signature(): number {
    return (this.#signature ||= (signatureOf(this.#plan, 0, this.#hasNames) >> 2) | 1);
  }

  /** Returns the estimated cost of reading all rows. */
  cost(): number {
    return describe(this.#plan, {}, { subplans: 0 }).total;
  }

  /**
   * Returns true if the plan runs the same operators as `other`, apart from their expressions. If it chooses partitions
   * or indexes at run time, `other` may lack those that were ruled out.
   */
  runsLike(other: PlanOutline): boolean {
    const [own, wanted] = [this.text(), other.text()];
    const [all, some] = [shapeOf(own), shapeOf(wanted)];
    if (!/chosen (by the parameters )?when it runs/.test(own)) return all.join() === some.join();
    return all.reduce((found, line) => found + Number(line === some[found]), 0) === some.length;
  }

  /** Renders the plan like EXPLAIN, without estimates and without constants. */
  text(): string {
    return linesOf(describe(this.#plan, { shown: withoutConstants }, { subplans: 0 }), '').join(
      '\n',
    );
  }
}

/** Returns the titles of a plan's nodes, and the names of their details. */
function shapeOf(text: string): string[] {
  return text.replaceAll(/^[ >-]+|: .*/gm, '').split('\n');
}

function signatureOf(node: Explained, seed: number, hasNames: boolean): number {
  const { children, subplans = [] } = node;
  const title = hasNames ? node.title : node.title.replace(/ on .*/s, '');
  let hash = seed;
  for (let i = 0; i < title.length; i++) hash = Math.imul(hash ^ title.charCodeAt(i), 16777619);
  for (const child of children) hash = signatureOf(child, hash, hasNames);
  for (const { plan } of subplans) hash = signatureOf(plan, hash, hasNames);
  return hash;
}

function whole({ rows, executionMs, usage }: Analysis): Measured {
  return { loops: 1, rows, firstMs: executionMs, totalMs: executionMs, usage };
}

function describe(
  plan: Explained,
  how: Omit<ExplainRenderOptions, 'format' | 'route'>,
  count: { subplans: number },
): Described {
  const { rows, width = 0, cost = streamCost } = plan;
  const inputs = plan.children.map((child) => describe(child, how, count));
  let { startup, total } = cost(inputs, rows);
  const before: Below[] = [];
  const after: Below[] = [];
  for (const { plan: subplan, cte, isRepeated, hashed } of plan.subplans ?? []) {
    const node = describe(subplan, how, count);
    const relationship = isRepeated ? 'SubPlan' : 'InitPlan';
    const name = cte === undefined ? `${relationship} ${++count.subplans}` : `CTE ${cte}`;
    (isRepeated ? after : before).push({ node, relationship, name });
    if (!isRepeated) startup += node.total;
    const once = hashed && describe(hashed, how, count);
    if (once !== undefined) after.push({ node: once, relationship, name: `${name} (hashed)` });
    const runs = isRepeated ? (inputs[0]?.rows ?? rows) : 1;
    total += Math.min(node.total * runs, once?.total ?? Infinity);
  }
  const head = [titleFact(plan.title)];
  const body = plan.details.map((each) => detailFact((how.shown ?? withConstants)(each)));
  if (how.hasCosts === true) head.push(costFact({ startup, total }, rows, width));
  if (how.analysis !== undefined && plan.measured !== undefined) {
    head.push(actualFact(plan.measured, how.hasTimes !== false));
    const { atLeaders } = plan.measured;
    if (atLeaders !== undefined) body.push(namedFact('At Leaders', atLeaders));
    if (how.hasBuffers === true) body.push(...usageFacts(plan.measured.usage));
  }
  for (const fallback of plan.fallbacks ?? []) {
    if ((fallback.measured?.loops ?? 0) === 0) continue;
    const node = describe(fallback, how, count);
    after.push({ node, relationship: 'SubPlan', name: 'Replaced By' });
  }
  const children = inputs.map((node, i) => {
    return { node, relationship: inputs.length > 2 ? 'Member' : i === 0 ? 'Outer' : 'Inner' };
  });
  return { startup, total, rows, head, body, below: [...before, ...children, ...after] };
}

function titleFact(title: string): Fact {
  const [, type, place = '', index] = /^(.+?) on (.+?)(?: using (.+))?$/s.exec(title) ?? [];
  if (type !== undefined) {
    const fields = { 'Node Type': type, 'Relation Name': place };
    return {
      text: title,
      fields: index === undefined ? fields : { ...fields, 'Index Name': index },
    };
  }
  const [, join, kind = ''] = /^(.+) \(([a-z ]+)\)$/.exec(title) ?? [];
  if (join === undefined) return { text: title, fields: { 'Node Type': title } };
  const joinType = kind.replace(/\b[a-z]/g, (letter) => letter.toUpperCase());
  const text = kind === 'inner' ? join : `${join.replace(/ Join$/, '')} ${joinType} Join`;
  return { text, fields: { 'Node Type': join, 'Join Type': joinType } };
}

/** Details that tools expect as lists in the structured formats. */
const LISTS: ReadonlySet<string> = new Set(['Output', 'Sort Key', 'Presorted Key', 'Group Key']);

function detailFact(detail: string): Fact {
  const [, name = 'Note', value = detail] = /^([\w -]+): (.*)$/s.exec(detail) ?? [];
  return {
    text: `${name}: ${value}`,
    fields: { [name]: LISTS.has(name) ? itemsOf(value) : value },
  };
}

/** Splits a list at the commas that are outside brackets and quotes. */
function itemsOf(list: string): readonly string[] {
  const items: string[] = [];
  let depth = 0;
  let start = 0;
  for (const { 0: token, index } of list.matchAll(/'[^']*'|"[^"]*"|[()[\]]|, /g)) {
    if (token === '(' || token === '[') depth++;
    else if (token === ')' || token === ']') depth--;
    else if (token === ', ' && depth === 0) {
      items.push(list.slice(start, index));
      start = index + token.length;
    }
  }
  return [...items, list.slice(start)];
}

/** Renders a node and its children as text. `lead` is the prefix of the title line. */
function linesOf({ head, body, below }: Described, lead: string): string[] {
  const indent = ' '.repeat(lead.length + 2);
  return [
    lead + textsOf(head).join(' '),
    ...textsOf(body).map((text) => indent + text),
    ...below.flatMap(({ node, name }) =>
      name === undefined
        ? linesOf(node, `${indent}->  `)
        : [indent + name, ...linesOf(node, `${indent}  ->  `)],
    ),
  ];
}

function objectOf({ head, body, below }: Described, place: Fact['fields'] = {}): ExplainValue {
  const plans = below.map(({ node, relationship, name }) => {
    const named = name === undefined ? {} : { 'Subplan Name': name };
    return objectOf(node, { 'Parent Relationship': relationship, ...named });
  });
  return {
    ...fieldsOf(head),
    ...place,
    ...fieldsOf(body),
    ...(plans.length === 0 ? {} : { Plans: plans }),
  };
}

function textsOf(facts: readonly Fact[]): readonly string[] {
  return facts.flatMap(({ text }) => text ?? []);
}

function fieldsOf(facts: readonly Fact[]): Fact['fields'] {
  return Object.fromEntries(facts.flatMap(({ fields }) => Object.entries(fields)));
}
