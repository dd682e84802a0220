/**
 * Reads constants from the source text, so that a page can show a value that its module does not export. It evaluates
 * literals, arithmetic, the file's other top-level constants, thresholds, and members of objects and arrays.
 */
import fs from 'node:fs';
import path from 'node:path';
import ts from 'typescript';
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

type Scope = ReadonlyMap<string, ts.Expression>;

const OPERATORS: Partial<Record<ts.SyntaxKind, (a: number, b: number) => number>> = {
  [ts.SyntaxKind.PlusToken]: (a, b) => a + b,
  [ts.SyntaxKind.MinusToken]: (a, b) => a - b,
  [ts.SyntaxKind.AsteriskToken]: (a, b) => a * b,
  [ts.SyntaxKind.SlashToken]: (a, b) => a / b,
  [ts.SyntaxKind.AsteriskAsteriskToken]: (a, b) => a ** b,
  [ts.SyntaxKind.LessThanLessThanToken]: (a, b) => a << b,
};

export function readSource(file: string): string {
  return fs.readFileSync(path.join(ROOT, file), 'utf8');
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
    return numberOf(ts.factory.createIdentifier('$result'), scope);
  } catch (error) {
    throw new Error(`cannot evaluate ${expression} in ${file}: ${(error as Error).message}`, {
      cause: error,
    });
  }
}

function constantsOf(text: string): Scope {
  const { statements } = ts.createSourceFile('source.ts', text, ts.ScriptTarget.Latest);
  return new Map(
    statements
      .filter(ts.isVariableStatement)
      .flatMap(({ declarationList }) => [...declarationList.declarations])
      .flatMap(({ name, initializer }) =>
        ts.isIdentifier(name) && initializer !== undefined
          ? [[name.text, initializer] as const]
          : [],
      ),
  );
}

function numberOf(expression: ts.Expression, scope: Scope): number {
  const node = resolve(expression, scope);
  if (ts.isNumericLiteral(node)) return Number(node.text);
  if (ts.isBinaryExpression(node)) {
    const apply = OPERATORS[node.operatorToken.kind];
    if (apply !== undefined) return apply(numberOf(node.left, scope), numberOf(node.right, scope));
  }
  throw new Error(`a ${ts.SyntaxKind[node.kind]} is not a constant number`);
}

/** Follows names and member accesses to the expression that defines the value. */
function resolve(node: ts.Expression, scope: Scope): ts.Expression {
  if (
    ts.isParenthesizedExpression(node) ||
    ts.isAsExpression(node) ||
    ts.isSatisfiesExpression(node)
  ) {
    return resolve(node.expression, scope);
  }
  if (ts.isIdentifier(node)) {
    const value = scope.get(node.text);
    if (value === undefined) throw new Error(`the file has no top-level constant ${node.text}`);
    return resolve(value, scope);
  }
  if (ts.isCallExpression(node) && (node.expression as ts.Identifier).text === 'threshold')
    return resolve(must(node.arguments[1]), scope);
  if (ts.isPropertyAccessExpression(node) && node.name.text === 'usual')
    return resolve(node.expression, scope);
  if (ts.isPropertyAccessExpression(node)) return member(node.expression, node.name.text, scope);
  if (ts.isElementAccessExpression(node)) {
    return member(node.expression, numberOf(node.argumentExpression, scope), scope);
  }
  return node;
}

function member(of: ts.Expression, key: string | number, scope: Scope): ts.Expression {
  const owner = resolve(of, scope);
  let value: ts.Expression | undefined;
  if (ts.isArrayLiteralExpression(owner)) {
    const { elements } = owner;
    value =
      key === 'length' ? ts.factory.createNumericLiteral(elements.length) : elements[Number(key)];
  } else if (ts.isObjectLiteralExpression(owner)) {
    value = owner.properties
      .filter(ts.isPropertyAssignment)
      .find(({ name }) => ts.isIdentifier(name) && name.text === key)?.initializer;
  }
  if (value === undefined) throw new Error(`the constant has no member ${key}`);
  return resolve(value, scope);
}
