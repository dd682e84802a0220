/** The options of EXPLAIN. VERBOSE, SETTINGS and WAL are accepted but have no effect. */
import { SqlError, errorPosition, invalidParameterValue } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { StorageParameter } from '../../parser/ast/ast-schema.ts';
import type { ExplainFormat } from '../../plan/explain/explain-formats.ts';

export interface ExplainOptions {
  readonly format: ExplainFormat;
  /** True for EXPLAIN ANALYZE, which executes the statement. */
  readonly isAnalyzed: boolean;
  readonly hasCosts: boolean;
  readonly hasBuffers: boolean;
  readonly hasTimes: boolean;
  readonly hasSummary: boolean;
  readonly hasMemory: boolean;
  /** True for GENERIC_PLAN, which plans without the values of parameters. */
  readonly isGeneric: boolean;
  readonly serialization: 'text' | 'binary' | undefined;
}

const SWITCHES: ReadonlySet<string> = new Set(
  'analyze verbose costs settings buffers wal timing summary memory generic_plan'.split(' '),
);
const FORMATS: readonly ExplainFormat[] = ['text', 'xml', 'json', 'yaml'];
const BOOLEAN = /^(true|false|on|off|1|0)$/i;
const OFF = /^(false|off|0)$/i;

export function explainOptions(text: string, options: readonly StorageParameter[]): ExplainOptions {
  let format: ExplainFormat = 'text';
  const off = new Set(['analyze', 'buffers', 'memory', 'generic_plan']);
  let serialization: ExplainOptions['serialization'];
  for (const { name, value, position: offset } of options) {
    const position = errorPosition(text, offset);
    if (name === 'format') {
      const found = FORMATS.find((each) => each === value?.toLowerCase());
      if (found === undefined) {
        const message = `unrecognized value for EXPLAIN option "format": "${value ?? ''}"`;
        throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message, { position });
      }
      format = found;
    } else if (name === 'serialize') {
      serialization = (['text', 'binary'] as const).find((each) => each === (value ?? 'text'));
      if (serialization === undefined && value !== 'none' && value !== 'off') {
        const message = `unrecognized value for EXPLAIN option "serialize": "${value}"`;
        throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message, { position });
      }
    } else if (!SWITCHES.has(name)) {
      const message = `unrecognized EXPLAIN option "${name}"`;
      throw new SqlError(SQLSTATE.SYNTAX_ERROR, message, { position });
    } else if (value !== undefined && !BOOLEAN.test(value)) {
      throw new SqlError(SQLSTATE.SYNTAX_ERROR, `${name} requires a Boolean value`);
    } else if (OFF.test(value ?? '')) off.add(name);
    else off.delete(name);
  }
  if (serialization !== undefined && off.has('analyze'))
    throw invalidParameterValue('EXPLAIN option SERIALIZE requires ANALYZE');
  if (!off.has('generic_plan') && !off.has('analyze'))
    throw invalidParameterValue('EXPLAIN options ANALYZE and GENERIC_PLAN cannot be used together');
  return {
    format,
    serialization,
    hasMemory: !off.has('memory'),
    isGeneric: !off.has('generic_plan'),
    isAnalyzed: !off.has('analyze'),
    hasCosts: !off.has('costs'),
    hasBuffers: !off.has('buffers'),
    hasTimes: !off.has('timing'),
    hasSummary: !off.has('summary'),
  };
}
