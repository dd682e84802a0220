/** Walks the syntax tree of a routine's body to find what it references, without binding it. */
import { statementsOf } from '../binder/calls/inlining.ts';
import type { RoutineDescriptor } from '../catalog/routines/routines.ts';
import type { FunctionCall } from '../parser/ast/ast.ts';
import { bodyOf } from './compile-plpgsql.ts';

/** Returns every node of the routine's syntax trees once. Throws if the body has a syntax error. */
export function nodesOf(routine: RoutineDescriptor): readonly object[] {
  const hasText = routine.word === 'function' || routine.word === 'procedure';
  if (!hasText || routine.language === 'internal') return [];
  return nodesIn(routine.language === 'sql' ? statementsOf(routine) : bodyOf(routine));
}

export function nodesIn(tree: object): readonly object[] {
  const nodes = new Set([tree]);
  // The loop also visits nodes that are added to the set while it runs.
  for (const node of nodes) {
    for (const part of Object.values(node) as unknown[]) {
      if (typeof part === 'object' && part !== null) nodes.add(part);
    }
  }
  return [...nodes];
}

export function isCall(node: object): node is FunctionCall {
  return 'kind' in node && node.kind === 'function call';
}
