/**
 * Finds the thresholds in a source file, and the other numbers that could be one. Every numeric constant is a suspect,
 * unless it is evidently not a size:
 *
 * - Its name says that it is a duration.
 * - It is below 1, or is a code such as a tag or an OID. A code has such a name, or is matched (`===`, `case`, `&`, `|`,
 *   a key) and never computed with. A size word in the name, or a comparison by order, makes it a suspect again.
 */
import ts from 'typescript';

export interface SourceNumbers {
  /** Each call of `threshold`, with the name that it gives and the constant or field that it initializes. */
  readonly thresholds: { readonly name: string; readonly holder: string | undefined }[];
  /** Constants (`ROWS_MAX`), fields of constant objects (`LIMITS.rowsMax`) and literals used as sizes (`64`). */
  readonly suspects: Set<string>;
  /** The expressions `X.value` that are evaluated while the module loads. */
  readonly earlyReads: string[];
}

const CONSTANT = /^[A-Z][A-Z\d_]+$/;
const SIZE_WORD =
  /(^|_)(MAX|MIN|BYTES|ROWS|KEYS|ENTRIES|ONCE|STEPS?|EVERY|AFTER|PER|BATCH|COUNT|SIZE|LENGTH|DEPTH|LIMIT|CAPACITY|THRESHOLD)(_|$)/;
/** Virtual time makes a long wait cheap, and faults cause such waits. Durations therefore keep their values. */
const TIME_WORD = /(^|_)(MS|TICKS|SECONDS|MICROS|MINUTES|HOURS|DAYS)(_|$)/;
const CODE_WORD = /(^|_)(OIDS?|IDS?|TAG|FLAG|BIT|MASK|CODE|VERSION|MAGIC)$/;
const AMOUNT = /length|size|count|bytes|rows|depth/i;
const COUNTER = /^[ijn] |\+\+/;
/** The smallest tests exceed a literal below this one. */
const LITERAL_MIN = 8;
const ARITHMETIC = /^([-+*/]|\*\*|<<|>>>?)$/;
const COMPARISON = /^([<>]=?|%)$/;
const MATCH = /^([!=]==|[&|^]=?)$/;
/** Classes and functions whose numeric arguments are sizes. `ByteWriter` has a threshold for all of its callers. */
const TAKES_SIZE = /^new (?!Date|Refusal|ByteWriter)|(slice|splice|chunk\w*|batch\w*)$/i;

export function numbersIn(text: string): SourceNumbers {
  const source = ts.createSourceFile('source.ts', text, ts.ScriptTarget.Latest, true);
  const found: SourceNumbers = { thresholds: [], suspects: new Set(), earlyReads: [] };
  const numeric = new Map<string, ts.Expression>();
  const compared = new Set<string>();
  const matched = new Set<string>();
  const computed = new Set<string>();

  const isNumber = (node: ts.Node): boolean => {
    if (ts.isParenthesizedExpression(node) || ts.isAsExpression(node))
      return isNumber(node.expression);
    if (ts.isBinaryExpression(node)) {
      const operator = operatorOf(node);
      if (!ARITHMETIC.test(operator)) return false;
      return operator !== '+' || isNumber(node.left) || isNumber(node.right);
    }
    if (ts.isCallExpression(node)) return node.expression.getText().startsWith('Math.');
    if (ts.isIdentifier(node)) return numeric.has(node.text);
    return ts.isNumericLiteral(node) || ts.isBigIntLiteral(node);
  };

  const visitFields = (node: ts.Node, path: string): void => {
    if (ts.isAsExpression(node) || ts.isSatisfiesExpression(node))
      visitFields(node.expression, path);
    if (!ts.isObjectLiteralExpression(node)) return;
    for (const { name, initializer } of node.properties.filter(ts.isPropertyAssignment)) {
      const field = `${path}.${name.getText()}`;
      const words = wordsOf(name);
      const isOwnNumber = isNumber(initializer) && !ts.isIdentifier(initializer);
      if (!isOwnNumber || initializer.getText() === '0') visitFields(initializer, field);
      else if (SIZE_WORD.test(words) && !TIME_WORD.test(words)) found.suspects.add(field);
    }
  };

  const visitComparison = (operands: readonly ts.Expression[]): void => {
    for (const operand of operands) {
      if (ts.isIdentifier(operand)) compared.add(operand.text);
      else if (operands.some(isAmount)) visitSize(operand);
    }
  };

  const visitSize = (node: ts.Node): void => {
    const value = literalValue(node);
    if (value >= LITERAL_MIN) found.suspects.add(String(value));
  };

  const visit = (node: ts.Node, isLoading: boolean): void => {
    if (ts.isIdentifier(node) && isMatched(node)) matched.add(node.text);
    if (ts.isIdentifier(node) && /^[-+*/]=?$/.test(operatorOf(node.parent)))
      computed.add(node.text);
    if (ts.isParameter(node) && node.initializer && !TIME_WORD.test(wordsOf(node.name)))
      visitSize(node.initializer);
    if (ts.isCallExpression(node) || ts.isNewExpression(node)) {
      const callee = `${ts.isNewExpression(node) ? 'new ' : ''}${node.expression.getText()}`;
      if (TAKES_SIZE.test(callee)) node.arguments?.forEach(visitSize);
    }
    if ((ts.isVariableDeclaration(node) || ts.isPropertyDeclaration(node)) && node.initializer) {
      const name = node.name.getText();
      if (CONSTANT.test(name) && isNumber(node.initializer)) numeric.set(name, node.initializer);
      else if (isLoading) visitFields(node.initializer, name);
    } else if (ts.isBinaryExpression(node) && COMPARISON.test(operatorOf(node))) {
      visitComparison([node.left, node.right]);
    } else if (ts.isCallExpression(node)) {
      const callee = node.expression.getText();
      const [first] = node.arguments;
      if (callee === 'Math.min' || callee === 'Math.max') visitComparison(node.arguments);
      if (callee === 'threshold' && first !== undefined && ts.isStringLiteral(first)) {
        const { parent } = node;
        const isNamed = ts.isVariableDeclaration(parent) || ts.isPropertyAssignment(parent);
        const holder = isNamed && isLoading ? parent.name.getText() : undefined;
        found.thresholds.push({ name: first.text, holder });
      }
    } else if (isLoading && ts.isPropertyAccessExpression(node) && node.name.text === 'value') {
      found.earlyReads.push(node.getText());
    }
    const isLater = ts.isFunctionLike(node) || (ts.isPropertyDeclaration(node) && !isStatic(node));
    ts.forEachChild(node, (child) => visit(child, isLoading && !isLater));
  };

  visit(source, true);
  for (const [name, value] of numeric) {
    const isFraction = literalValue(value) < 1;
    const isCode = CODE_WORD.test(name) || (matched.has(name) && !computed.has(name));
    const isSize = SIZE_WORD.test(name) || compared.has(name) || !(isFraction || isCode);
    if (isSize && !TIME_WORD.test(name)) found.suspects.add(name);
  }
  return found;
}

/** Returns `ROWS_MAX` for `rowsMax`. */
function wordsOf(name: ts.Node): string {
  return name.getText().replaceAll(/[A-Z]/g, '_$&').toUpperCase();
}

function isAmount(node: ts.Node): boolean {
  return AMOUNT.test(node.getText());
}

function operatorOf(node: ts.Node): string {
  return ts.isBinaryExpression(node) ? node.operatorToken.getText() : '';
}

/** Returns the value of `64`, `1 << 10`, `4 * 1024` or `1 / 8`, and NaN for anything else. */
function literalValue(node: ts.Node): number {
  if (ts.isNumericLiteral(node)) return Number(node.text);
  if (!ts.isBinaryExpression(node)) return NaN;
  const [a, b] = [literalValue(node.left), literalValue(node.right)];
  return { '<<': a * 2 ** b, '*': a * b, '/': a / b }[operatorOf(node)] ?? NaN;
}

/** `rows.length === FAN_IN` and `i === FAN_IN` compare an amount, and do not match a code. */
function isMatched({ parent }: ts.Node): boolean {
  if (ts.isCaseClause(parent) || ts.isComputedPropertyName(parent)) return true;
  return MATCH.test(operatorOf(parent)) && !isAmount(parent) && !COUNTER.test(parent.getText());
}

function isStatic(node: ts.PropertyDeclaration): boolean {
  return (ts.getCombinedModifierFlags(node) & ts.ModifierFlags.Static) !== 0;
}
