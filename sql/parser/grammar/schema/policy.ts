/** CREATE, ALTER and DROP POLICY. */
import type { PolicyCommand } from '../../ast/ast-policy.ts';
import type { RoleSpec } from '../../ast/ast-roles.ts';
import type { Statement } from '../../ast/ast-statement.ts';
import type { Expr, Identifier, QualifiedName } from '../../ast/ast.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';
import { dispatchGrammar } from '../dispatch.ts';
import { expressionGrammar } from '../expressions/expression.ts';
import { nameGrammar } from '../names.ts';
import { valueOf } from '../parser.ts';
import type { Parser } from '../parser.ts';
import { optionGrammar } from './options.ts';

export function policyGrammar($: Parser): void {
  const dispatch = $.use(dispatchGrammar);
  const expressionRules = $.use(expressionGrammar);
  const nameRules = $.use(nameGrammar);
  const optionRules = $.use(optionGrammar);

  const rules = $.rules({
    createPolicy: (position: number): Statement => {
      const { name, table } = $.SUBRULE(rules.policyName);
      const isPermissive = $.OPTION(() => {
        $.CONSUME(K.as);
        return $.SUBRULE(rules.policyKind);
      });
      const command = $.OPTION1(() => {
        $.CONSUME(K.for);
        return $.SUBRULE(rules.policyCommand);
      });
      const parts = $.SUBRULE(rules.policyParts);
      return {
        kind: 'create policy',
        name,
        table,
        isPermissive: isPermissive ?? true,
        command: command ?? 'all',
        ...parts,
        position,
      };
    },

    alterPolicy: (position: number): Statement => {
      const { name, table } = $.SUBRULE(rules.policyName);
      const newName = $.OPTION(() => {
        $.CONSUME(K.rename);
        $.CONSUME(K.to);
        return $.SUBRULE(nameRules.identifier);
      });
      const parts = $.SUBRULE(rules.policyParts);
      if (!$.RECORDING_PHASE && newName !== undefined) {
        const isChanged = Object.values(parts).some((part) => part !== undefined);
        if (isChanged) throw $.errorAt(position, 'syntax error');
      }
      return { kind: 'alter policy', name, table, newName, ...parts, position };
    },

    dropPolicy: (position: number): Statement => {
      $.CONSUME(K.policy);
      const ifExists = $.SUBRULE(optionRules.ifExists);
      const name = $.SUBRULE(nameRules.identifier);
      $.CONSUME(K.on);
      const table = $.SUBRULE(nameRules.qualifiedName);
      // CASCADE and RESTRICT are ignored, because no object depends on a policy.
      $.SUBRULE(optionRules.dropBehavior);
      return { kind: 'drop policy', name, table, ifExists, position };
    },

    policyName: (): {
      readonly name: Identifier;
      readonly table: QualifiedName;
    } => {
      $.CONSUME(K.policy);
      const name = $.SUBRULE(nameRules.identifier);
      $.CONSUME(K.on);
      return { name, table: $.SUBRULE(nameRules.qualifiedName) };
    },

    /** Returns true for PERMISSIVE and false for RESTRICTIVE. */
    policyKind: (): boolean => {
      const token = $.CONSUME(T.Identifier);
      const word = valueOf(token);
      if (!$.RECORDING_PHASE && word !== 'permissive' && word !== 'restrictive') {
        const message = `unrecognized row security option "${word}"`;
        const hint = 'Only PERMISSIVE or RESTRICTIVE policies are supported currently.';
        throw $.errorAt(token.startOffset, message, hint);
      }
      return word === 'permissive';
    },

    policyCommand: (): PolicyCommand =>
      $.OR<PolicyCommand>([
        { ALT: () => ($.CONSUME(K.all), 'all') },
        { ALT: () => ($.CONSUME(K.select), 'select') },
        { ALT: () => ($.CONSUME(K.insert), 'insert') },
        { ALT: () => ($.CONSUME(K.update), 'update') },
        { ALT: () => ($.CONSUME(K.delete), 'delete') },
      ]),

    /** `TO a, b USING (...) WITH CHECK (...)` */
    policyParts: (): {
      readonly roles: readonly RoleSpec[] | undefined;
      readonly using: Expr | undefined;
      readonly check: Expr | undefined;
    } => {
      const roles = $.OPTION(() => {
        $.CONSUME(K.to);
        return $.SUBRULE(nameRules.roleList);
      });
      const using = $.OPTION1(() => {
        $.CONSUME(K.using);
        return $.SUBRULE(expressionRules.parenthesizedCondition);
      });
      const check = $.OPTION2(() => {
        $.CONSUME(K.with);
        $.CONSUME(K.check);
        return $.SUBRULE1(expressionRules.parenthesizedCondition);
      });
      return { roles, using, check };
    },
  });

  dispatch.addCreate(rules.createPolicy);
  dispatch.addAlter(rules.alterPolicy);
  dispatch.addDrop(rules.dropPolicy);
}
