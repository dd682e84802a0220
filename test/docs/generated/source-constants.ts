/**
 * Reads constants from the source text, so that a page can show a value that its module does not export. It evaluates
 * literals, arithmetic, the file's other top-level constants, thresholds, and members of objects and arrays.
 */
import fs from 'node:fs';
import path from 'node:path';
import { type ESTree, parseSync } from 'rolldown/utils';
import { must } from '../../../base/assert.ts';
import { ROOT } from '../../support/project-root.ts';

/** The product's TypeScript files, relative to the root and with forward slashes. */
export const SOURCE_FILES: readonly string[] = ['base', 'src', 'sql', 'storage', 'cluster'].flatMap(
  (dir) =>
    fs
      .readdirSync(path.join(ROOT, dir), { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.ts'))
      .map((name) => `${dir}/${name.replaceAll(path.sep, '/')}`),
);

type Scope = ReadonlyMap<string, ESTree.Node>;

const OPERATORS: Partial<Record<ESTree.BinaryOperator, (a: number, b: number) => number>> = {
  '+': (a, b) => a + b,
  '-': (a, b) => a - b,
  '*': (a, b) => a * b,
  '/': (a, b) => a / b,
  '**': (a, b) => a ** b,
  '<<': (a, b) => a << b,
};

export function readSource(file: string): string {
  return fs.readFileSync(path.join(ROOT, file), 'utf8');
}

export function parseSource(text: string): ESTree.Program {
  const { program, errors } = parseSync('source.ts', text, { preserveParens: false });
  if (errors[0] !== undefined) throw new SyntaxError(errors[0].message);
  return program;
}

/**
 * Evaluates an expression such as `PAYLOAD_BYTES - 1` with the constants of a file. `file` is any ending of the path
 * that is unique.
 */
export function evaluate(file: string, expression: string): number {
  const matches = SOURCE_FILES.filter((each) => `/${each}`.endsWith(`/${file}`));
  const [match] = matches;
  try {
    if (match === undefined) throw new Error('no source file has this name');
    if (matches.length > 1) throw new Error(`the file name is ambiguous: ${matches.join(', ')}`);
    const scope = constantsOf(`${readSource(match)}\nconst $result = ${expression};`);
    return numberOf(must(scope.get('$result')), scope);
  } catch (error) {
    throw new Error(`cannot evaluate ${expression} in ${file}: ${(error as Error).message}`, {
      cause: error,
    });
  }
}

function constantsOf(text: string): Scope {
  const scope = new Map<string, ESTree.Node>();
  for (const statement of parseSource(text).body) {
    const node = statement.type === 'ExportNamedDeclaration' ? statement.declaration : statement;
    if (node?.type !== 'VariableDeclaration') continue;
    for (const { id, init } of node.declarations)
      if (id.type === 'Identifier' && init !== null) scope.set(id.name, init);
  }
  return scope;
}

function numberOf(expression: ESTree.Node, scope: Scope): number {
  const node = resolve(expression, scope);
  if (node.type === 'Literal' && typeof node.value === 'number') return node.value;
  if (node.type === 'BinaryExpression') {
    const apply = OPERATORS[node.operator];
    if (apply !== undefined) return apply(numberOf(node.left, scope), numberOf(node.right, scope));
  }
  throw new Error(`a ${node.type} is not a constant number`);
}

/** Follows names and member accesses to the expression that defines the value. */
function resolve(node: ESTree.Node, scope: Scope): ESTree.Node {
  if (node.type === 'TSAsExpression' || node.type === 'TSSatisfiesExpression')
    return resolve(node.expression, scope);
  if (node.type === 'Identifier') {
    const value = scope.get(node.name);
    if (value === undefined) throw new Error(`the file has no top-level constant ${node.name}`);
    return resolve(value, scope);
  }
  if (node.type === 'CallExpression' && nameOf(node.callee) === 'threshold')
    return resolve(must(node.arguments[1]), scope);
  if (node.type !== 'MemberExpression') return node;
  const key = node.computed ? numberOf(node.property, scope) : node.property.name;
  const owner = resolve(node.object, scope);
  return key === 'usual' ? owner : resolve(member(owner, key), scope);
}

function member(owner: ESTree.Node, key: string | number): ESTree.Node {
  let value: ESTree.Node | undefined;
  if (owner.type === 'ArrayExpression') {
    const { elements, start, end } = owner;
    if (key === 'length') return { type: 'Literal', value: elements.length, raw: null, start, end };
    value = elements[Number(key)] ?? undefined;
  } else if (owner.type === 'ObjectExpression') {
    value = owner.properties
      .filter((each) => each.type === 'Property')
      .find((each) => nameOf(each.key) === key)?.value;
  }
  if (value === undefined) throw new Error(`the constant has no member ${key}`);
  return value;
}

export function nameOf(node: ESTree.Node): string | undefined {
  return node.type === 'Identifier' ? node.name : undefined;
}
