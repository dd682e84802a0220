/**
 * Finds the additions that the syntax tree of stored SQL shows without being bound. For a statement that can be bound
 * only when it runs, this is the only check.
 */
import {
  SETTINGS_UPDATE,
  additionOf,
  fieldAdditions,
  visitObjects,
} from '../../catalog/releases/additions.ts';
import type { Addition } from '../../errors/upgraded.ts';
import type { Update } from '../../parser/ast/ast-change.ts';
import type { Expr, TypeName } from '../../parser/ast/ast.ts';
import { typeByName } from '../../types/type-registry.ts';
import { literalAddition, namedCallAddition } from './built-in-additions.ts';

export interface SyntaxFinding extends Addition {
  /** Set if the finding is a call without a schema, which may also mean a user-defined routine of this name. */
  readonly unlessRoutine?: string;
}

export function syntaxAdditions(tree: object): SyntaxFinding[] {
  const found: (SyntaxFinding | undefined)[] = [];
  visitObjects(tree, (node, holder) => {
    found.push(...fieldAdditions('syntax', node, holder));
    if ('arrayDimensions' in node) found.push(ofTypeName(node as TypeName));
    else if ('kind' in node) found.push(ofNode(node as Expr | Update));
  });
  return found.filter((each) => each !== undefined);
}

function isSystem({ schema }: { readonly schema: string | undefined }): boolean {
  return schema === undefined || schema === 'pg_catalog';
}

function ofTypeName(type: TypeName): Addition | undefined {
  return isSystem(type) ? additionOf('type', type.name) : undefined;
}

function ofNode(node: Expr | Update): SyntaxFinding | undefined {
  switch (node.kind) {
    case 'function call': {
      const found = isSystem(node) ? namedCallAddition(node.name, node.args.length) : undefined;
      return found && node.schema === undefined ? { ...found, unlessRoutine: node.name } : found;
    }
    case 'cast': {
      const { operand, type: name } = node;
      const type = isSystem(name) && name.arrayDimensions === 0 ? typeByName(name.name) : undefined;
      return type && operand.kind === 'string' ? literalAddition(type, operand.value) : undefined;
    }
    case 'update': {
      // The action of a MERGE has the same kind, but no table.
      if (!('table' in node)) return undefined;
      const { name } = node.table;
      return name.name === 'pg_settings' && isSystem(name) ? SETTINGS_UPDATE : undefined;
    }
    default:
      return undefined;
  }
}
