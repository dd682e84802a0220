/**
 * Finds the additions that the syntax tree of stored SQL shows without being bound. For a statement that can be bound
 * only when it runs, this is the only check.
 */
import { additionOf, fieldAdditions, visitObjects } from '../../catalog/releases/additions.ts';
import { systemCollations } from '../../catalog/types/collations.ts';
import type { Addition } from '../../errors/upgraded.ts';
import type { DerivedTable, Expr, FunctionCall, TypeName } from '../../parser/ast/ast.ts';
import { isSqlJsonCall } from '../../parser/ast/json-calls.ts';
import { typeByName } from '../../types/type-registry.ts';
import { collationAddition, literalAddition, namedCallAddition } from './built-in-additions.ts';
import { signedNumber } from '../../parser/ast/nodes.ts';

export interface SyntaxFinding extends Addition {
  /** Set if the finding is a call without a schema, which may also mean a user-defined routine of this name. */
  readonly unlessRoutine?: string;
}

/** The patterns that release 5 has added to the formats of these functions. */
const ADDED_PATTERNS: ReadonlyMap<string, RegExp> = new Map([
  ['to_number', /RN/i],
  ['to_timestamp', /TZ(?![HM])|OF/i],
]);

export function syntaxAdditions(tree: object): SyntaxFinding[] {
  const found: (SyntaxFinding | undefined)[] = [];
  visitObjects(tree, (node, holder) => {
    found.push(...fieldAdditions('syntax', node, holder));
    if ('arrayDimensions' in node) found.push(ofTypeName(node as TypeName));
    else if ('kind' in node) found.push(ofNode(node as Expr | DerivedTable));
  });
  return found.filter((each) => each !== undefined);
}

function isSystem({ schema }: { readonly schema: string | undefined }): boolean {
  return schema === undefined || schema === 'pg_catalog';
}

function ofTypeName(type: TypeName): Addition | undefined {
  return isSystem(type) ? additionOf('type', type.name) : undefined;
}

function ofNode(node: Expr | DerivedTable): SyntaxFinding | undefined {
  switch (node.kind) {
    case 'function call': {
      const found = isSystem(node) ? ofCall(node) : undefined;
      return found && node.schema === undefined ? { ...found, unlessRoutine: node.name } : found;
    }
    case 'cast': {
      const { operand, type: name } = node;
      const type = isSystem(name) && name.arrayDimensions === 0 ? typeByName(name.name) : undefined;
      return type && operand.kind === 'string' ? literalAddition(type, operand.value) : undefined;
    }
    case 'collate': {
      const { collation: name } = node;
      const collation = isSystem(name) ? systemCollations().get(name.name) : undefined;
      return collation && collationAddition(collation);
    }
    case 'unary': {
      // Release 5 applies only the innermost sign to the literal, so `- -2147483648` overflows there.
      const text = node.operand.kind === 'unary' ? signedNumber(node)?.literal.text : undefined;
      const isAtLimit = text === '2147483648' || text === '9223372036854775808';
      return isAtLimit ? { what: `several signs before ${text}`, since: 6 } : undefined;
    }
    case 'derived table':
      return node.alias === undefined ? inRelease5('a subquery without an alias') : undefined;
    default:
      return undefined;
  }
}

function inRelease5(what: string): Addition {
  return { what, since: 5 };
}

function ofCall(call: FunctionCall): Addition | undefined {
  const { name, args, argNames } = call;
  // Release 4 reads `json(x)` as a cast.
  if (isSqlJsonCall(call) && name !== 'json') return inRelease5('SQL/JSON');
  if (name.startsWith('regexp_') && argNames.length > 0)
    return inRelease5(`named arguments of ${name}`);
  const format = args[1]?.kind === 'string' ? args[1].value.replace(/"[^"]*"/g, '') : '';
  if (ADDED_PATTERNS.get(name)?.test(format) === true) return inRelease5(`this format of ${name}`);
  return namedCallAddition(name, args.length);
}
