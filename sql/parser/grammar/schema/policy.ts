/** CREATE, ALTER and DROP POLICY. */
import type { Expr, Identifier, QualifiedName } from '../../ast/ast.ts';
import type { PolicyCommand } from '../../ast/ast-policy.ts';
import type { RoleSpec } from '../../ast/ast-roles.ts';
import type { Statement } from '../../ast/ast-statement.ts';
import { SearchGrammar } from './text-search.ts';
import { valueOf } from '../parser.ts';
import type { Rule } from '../parser.ts';
import * as T from '../../lexer/tokens.ts';
import { K } from '../../lexer/tokens.ts';

export abstract class PolicyGrammar extends SearchGrammar {
  protected readonly createPolicy: Rule<Statement, [position: number]> = this.RULE(
    'createPolicy',
    (position: number): Statement => {
      const { name, table } = this.SUBRULE(this.policyName);
      const isPermissive = this.OPTION(() => {
        this.CONSUME(K.as);
        return this.SUBRULE(this.policyKind);
      });
      const command = this.OPTION1(() => {
        this.CONSUME(K.for);
        return this.SUBRULE(this.policyCommand);
      });
      const parts = this.SUBRULE(this.policyParts);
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
  );

  protected readonly alterPolicy: Rule<Statement, [position: number]> = this.RULE(
    'alterPolicy',
    (position: number): Statement => {
      const { name, table } = this.SUBRULE(this.policyName);
      const newName = this.OPTION(() => {
        this.CONSUME(K.rename);
        this.CONSUME(K.to);
        return this.SUBRULE(this.identifier);
      });
      const parts = this.SUBRULE(this.policyParts);
      if (!this.RECORDING_PHASE && newName !== undefined) {
        const isChanged = Object.values(parts).some((part) => part !== undefined);
        if (isChanged) throw this.errorAt(position, 'syntax error');
      }
      return { kind: 'alter policy', name, table, newName, ...parts, position };
    },
  );

  protected readonly dropPolicy: Rule<Statement, [position: number]> = this.RULE(
    'dropPolicy',
    (position: number): Statement => {
      this.CONSUME(K.policy);
      const ifExists = this.SUBRULE(this.ifExists);
      const name = this.SUBRULE(this.identifier);
      this.CONSUME(K.on);
      const table = this.SUBRULE(this.qualifiedName);
      // CASCADE and RESTRICT are ignored, because no object depends on a policy.
      this.SUBRULE(this.dropBehavior);
      return { kind: 'drop policy', name, table, ifExists, position };
    },
  );

  protected readonly policyName: Rule<{
    readonly name: Identifier;
    readonly table: QualifiedName;
  }> = this.RULE('policyName', () => {
    this.CONSUME(K.policy);
    const name = this.SUBRULE(this.identifier);
    this.CONSUME(K.on);
    return { name, table: this.SUBRULE(this.qualifiedName) };
  });

  /** Returns true for PERMISSIVE and false for RESTRICTIVE. */
  protected readonly policyKind: Rule<boolean> = this.RULE('policyKind', (): boolean => {
    const token = this.CONSUME(T.Identifier);
    const word = valueOf(token);
    if (!this.RECORDING_PHASE && word !== 'permissive' && word !== 'restrictive') {
      const message = `unrecognized row security option "${word}"`;
      const hint = 'Only PERMISSIVE or RESTRICTIVE policies are supported currently.';
      throw this.errorAt(token.startOffset, message, hint);
    }
    return word === 'permissive';
  });

  protected readonly policyCommand: Rule<PolicyCommand> = this.RULE(
    'policyCommand',
    (): PolicyCommand =>
      this.OR<PolicyCommand>([
        { ALT: () => (this.CONSUME(K.all), 'all') },
        { ALT: () => (this.CONSUME(K.select), 'select') },
        { ALT: () => (this.CONSUME(K.insert), 'insert') },
        { ALT: () => (this.CONSUME(K.update), 'update') },
        { ALT: () => (this.CONSUME(K.delete), 'delete') },
      ]),
  );

  /** `TO a, b USING (...) WITH CHECK (...)` */
  protected readonly policyParts: Rule<{
    readonly roles: readonly RoleSpec[] | undefined;
    readonly using: Expr | undefined;
    readonly check: Expr | undefined;
  }> = this.RULE('policyParts', () => {
    const roles = this.OPTION(() => {
      this.CONSUME(K.to);
      return this.SUBRULE(this.roleList);
    });
    const using = this.OPTION1(() => {
      this.CONSUME(K.using);
      return this.SUBRULE(this.policyCondition);
    });
    const check = this.OPTION2(() => {
      this.CONSUME(K.with);
      this.CONSUME(K.check);
      return this.SUBRULE1(this.policyCondition);
    });
    return { roles, using, check };
  });

  protected readonly policyCondition: Rule<Expr> = this.RULE('policyCondition', (): Expr => {
    this.CONSUME(T.LeftParen);
    const expr = this.SUBRULE(this.expr);
    this.CONSUME(T.RightParen);
    return expr;
  });
}
