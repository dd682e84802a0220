/**
 * Runs a script in pgbench's syntax through the benchmark driver, which the simulator needs. It supports `\set` with
 * integer arithmetic, `random` and `random_zipfian`, and statements that end with a semicolon or `\gset`.
 */
import { must } from '../../base/assert.ts';
import { QuorateError } from '../../base/errors.ts';
import type { Client, Field, Random, Session, Statement } from '../workload.ts';

interface Run {
  readonly session: Session;
  readonly random: Random;
  readonly variables: Map<string, Field>;
}

type Step = (run: Run) => Promise<void> | undefined;
type Expression = (run: Run) => number;

const COMMAND = /\s*(?:\\set +(\w+) +(.+)|((?:'[^']*'|[^;\\'])+)(;|\\gset))/gy;
const VARIABLE = /'[^']*'|::|:(\w+)/g;
const TOKEN = /:?[\w.]+|\S/g;

/** By rising precedence. */
const OPERATORS: readonly Readonly<Record<string, (a: number, b: number) => number>>[] = [
  { '+': (a, b) => a + b, '-': (a, b) => a - b },
  { '*': (a, b) => a * b, '/': (a, b) => Math.trunc(a / b), '%': (a, b) => a % b },
];

const FUNCTIONS: Readonly<Record<string, (random: Random, values: readonly number[]) => number>> = {
  random: (random, [min = 0, max = 0]) => random.between(min, max),
  // The inverse of the distribution's continuous approximation. The exponent must not be 1.
  random_zipfian: (random, [min = 0, max = 0, exponent = 0]) => {
    const power = 1 - exponent;
    const top = (max - min + 2) ** power;
    return min - 1 + Math.floor((1 + random.next() * (top - 1)) ** (1 / power));
  },
};

/** With the protocol `extended`, every execution parses its statement again. */
export function scriptClient(
  script: { readonly name: string; readonly text: string },
  protocol: 'prepared' | 'extended',
  random: Random,
): Client {
  const commands = [...script.text.matchAll(COMMAND)];
  const rest = script.text.slice(commands.reduce((end, [text]) => end + text.length, 0)).trim();
  if (rest !== '') throw unsupported(rest);
  const steps = commands.map(([, variable, expression = '', text = '', end], i) => {
    if (variable !== undefined) return assignment(variable, expression);
    return statement(protocol === 'prepared' ? `${script.name}_${i}` : '', text, end !== ';');
  });
  return {
    run: async (session) => {
      const run: Run = { session, random, variables: new Map() };
      for (const step of steps) await step(run);
      return script.name;
    },
  };
}

function assignment(variable: string, text: string): Step {
  const tokens = (text.match(TOKEN) ?? []).reverse();
  const value = parseOperation(tokens, 0);
  if (tokens.length > 0) throw unsupported(text);
  return (run) => void run.variables.set(variable, String(value(run)));
}

/** With `storesRow`, the statement must end with a list of `AS` names, which become variables. */
function statement(name: string, sql: string, storesRow: boolean): Step {
  const names: string[] = [];
  const text = sql.replace(VARIABLE, (whole, variable?: string) =>
    variable === undefined ? whole : `$${names.push(variable)}`,
  );
  const prepared: Statement = { name, text };
  const columns = storesRow
    ? Array.from(sql.matchAll(/\bas (\w+)/gi), ([, each = '']) => each)
    : [];
  return async ({ session, variables }) => {
    const values = names.map((each) => variables.get(each) ?? null);
    const { rows } = await session.execute(prepared, values);
    columns.forEach((column, i) => variables.set(column, rows[0]?.[i] ?? null));
  };
}

/** `tokens` is in reverse order, and is consumed from its end. */
function parseOperation(tokens: string[], level: number): Expression {
  const operators = OPERATORS[level];
  if (operators === undefined) return parseOperand(tokens);
  let result = parseOperation(tokens, level + 1);
  while (Object.hasOwn(operators, tokens.at(-1) ?? '')) {
    const apply = must(operators[must(tokens.pop())]);
    const [left, right] = [result, parseOperation(tokens, level + 1)];
    result = (run) => apply(left(run), right(run));
  }
  return result;
}

function parseOperand(tokens: string[]): Expression {
  const token = tokens.pop() ?? '';
  if (/^\d/.test(token)) return () => Number(token);
  if (token.startsWith(':')) return ({ variables }) => Number(variables.get(token.slice(1)));
  if (token === '-') {
    const operand = parseOperand(tokens);
    return (run) => -operand(run);
  }
  if (token === '(') return must(parseList(tokens)[0]);
  if (!Object.hasOwn(FUNCTIONS, token) || tokens.pop() !== '(') throw unsupported(token);
  const [call, operands] = [must(FUNCTIONS[token]), parseList(tokens)];
  return (run) =>
    call(
      run.random,
      operands.map((operand) => operand(run)),
    );
}

/** Parses expressions up to the closing parenthesis. */
function parseList(tokens: string[]): Expression[] {
  const list = [parseOperation(tokens, 0)];
  for (let next = tokens.pop(); next !== ')'; next = tokens.pop()) {
    if (next !== ',') throw unsupported(next ?? 'the end of the line');
    list.push(parseOperation(tokens, 0));
  }
  return list;
}

function unsupported(text: string): QuorateError {
  return new QuorateError('config', `cannot run the pgbench script at "${text.slice(0, 40)}"`);
}
