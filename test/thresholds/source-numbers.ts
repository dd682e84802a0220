/** Finds the thresholds in a source file, and the other numbers that look like one. */
import ts from 'typescript';

export interface SourceNumbers {
  /** Each call of `threshold`, with the name that it gives and the constant or field that it initializes. */
  readonly thresholds: { readonly name: string; readonly holder: string | undefined }[];
  /** Constants (`ROWS_MAX`), fields of constant objects (`LIMITS.rowsMax`) and compared literals (`64`). */
  readonly suspects: Set<string>;
  /** The expressions `X.value` that are evaluated while the module loads. */
  readonly earlyReads: string[];
}

const CONSTANT = /^[A-Z][A-Z\d_]+$/;
const SIZE_WORD =
  /(^|_)(MAX|MIN|BYTES|ROWS|KEYS|ENTRIES|ONCE|STEPS?|EVERY|AFTER|PER|BATCH|COUNT|SIZE|LENGTH|DEPTH|LIMIT|CAPACITY|THRESHOLD)(_|$)/;
/** Virtual time makes a long wait cheap, and faults cause such waits. Durations therefore keep their values. */
const TIME_WORD = /(^|_)(MS|TICKS|SECONDS|MICROS|MINUTES|HOURS|DAYS)(_|$)/;
const AMOUNT = /length|size|count|bytes|rows|depth/i;
/** The smallest tests exceed a literal below this one. */
const LITERAL_MIN = 8;
const ARITHMETIC = /^([-+*/]|\*\*|<<|>>>?)$/;
const COMPARISON = /^([<>]=?|%)$/;

export function numbersIn(text: string): SourceNumbers {
  const source = ts.createSourceFile('source.ts', text, ts.ScriptTarget.Latest, true);
  const found: SourceNumbers = { thresholds: [], suspects: new Set(), earlyReads: [] };
  const numeric = new Set<string>();
  const compared = new Set<string>();

  const isNumber = (node: ts.Node): boolean => {
    if (ts.isParenthesizedExpression(node) || ts.isAsExpression(node))
      return isNumber(node.expression);
    if (ts.isBinaryExpression(node)) {
      const operator = node.operatorToken.getText();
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
      const words = name.getText().replaceAll(/[A-Z]/g, '_$&').toUpperCase();
      const isOwnNumber = isNumber(initializer) && !ts.isIdentifier(initializer);
      if (!isOwnNumber || initializer.getText() === '0') visitFields(initializer, field);
      else if (SIZE_WORD.test(words) && !TIME_WORD.test(words)) found.suspects.add(field);
    }
  };

  const visitComparison = (operands: readonly ts.Expression[]): void => {
    for (const operand of operands) {
      if (ts.isIdentifier(operand)) compared.add(operand.text);
      if (!ts.isNumericLiteral(operand) || Number(operand.text) < LITERAL_MIN) continue;
      if (operands.some((other) => AMOUNT.test(other.getText()))) found.suspects.add(operand.text);
    }
  };

  const visit = (node: ts.Node, isLoading: boolean): void => {
    if ((ts.isVariableDeclaration(node) || ts.isPropertyDeclaration(node)) && node.initializer) {
      const name = node.name.getText();
      if (CONSTANT.test(name) && isNumber(node.initializer)) numeric.add(name);
      else if (isLoading) visitFields(node.initializer, name);
    } else if (ts.isBinaryExpression(node) && COMPARISON.test(node.operatorToken.getText())) {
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
  for (const name of numeric) {
    if ((SIZE_WORD.test(name) || compared.has(name)) && !TIME_WORD.test(name))
      found.suspects.add(name);
  }
  return found;
}

function isStatic(node: ts.PropertyDeclaration): boolean {
  return (ts.getCombinedModifierFlags(node) & ts.ModifierFlags.Static) !== 0;
}
