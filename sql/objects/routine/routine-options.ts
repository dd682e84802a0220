/** The options of CREATE and ALTER FUNCTION or PROCEDURE, such as volatility, STRICT and SET. */
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { denied } from '../../catalog/roles/denials.ts';
import { SqlError, invalidParameterValue } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { RoutineOption } from '../../parser/ast/ast-routine.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { refuseSessionMode } from '../../catalog/tables/concurrency-mode.ts';

const PROCEDURE_OPTIONS: ReadonlySet<RoutineOption['kind']> = new Set([
  'as',
  'language',
  'security definer',
  'set',
  'set from current',
]);

export function withOptions(
  editor: SchemaEditor,
  before: RoutineDescriptor,
  options: readonly RoutineOption[],
  isSuperuser: boolean,
): RoutineDescriptor {
  const seen = new Set<RoutineOption['kind']>();
  return options.reduce((routine, option) => {
    editor.ports.at(option.position, () => {
      if (routine.word === 'procedure' && !PROCEDURE_OPTIONS.has(option.kind)) {
        throw invalidDefinition('invalid attribute in procedure definition');
      }
      if (seen.has(option.kind) && !option.kind.startsWith('set')) {
        throw new SqlError(SQLSTATE.SYNTAX_ERROR, 'conflicting or redundant options');
      }
    });
    seen.add(option.kind);
    if (option.kind === 'leakproof' && option.value && !isSuperuser) {
      throw denied('only superuser can define a leakproof function');
    }
    return { ...routine, ...changesOf(editor, routine, option) };
  }, before);
}

function changesOf(
  { ports }: SchemaEditor,
  routine: RoutineDescriptor,
  option: RoutineOption,
): Partial<RoutineDescriptor> {
  switch (option.kind) {
    case 'as':
    case 'language':
      return {};
    case 'volatility':
      return { volatility: option.value };
    case 'strict':
      return { isStrict: option.value };
    case 'security definer':
      return { isSecurityDefiner: option.value };
    case 'leakproof':
      return { isLeakproof: option.value };
    case 'parallel':
      if (['safe', 'restricted', 'unsafe'].includes(option.value))
        return { parallel: option.value };
      throw new SqlError(
        SQLSTATE.SYNTAX_ERROR,
        'parameter "parallel" must be SAFE, RESTRICTED, or UNSAFE',
      );
    case 'cost':
    case 'rows':
      if (option.value <= 0)
        throw invalidParameterValue(`${option.kind.toUpperCase()} must be positive`);
      if (option.kind === 'rows' && !routine.returnsSet) {
        throw invalidParameterValue('ROWS is not applicable when function does not return a set');
      }
      return { [option.kind]: option.value };
    case 'set from current': {
      // Validate the name as a RESET, which needs the same privilege as SET FROM CURRENT.
      const { name } = ports.settingOf({
        kind: 'reset',
        name: option.value,
        position: option.position,
      });
      return withSetting(routine, name, ports.currentSetting(name));
    }
    case 'set': {
      if (option.value.name === undefined) return { settings: [] };
      const { name, value } = ports.settingOf(option.value);
      return withSetting(routine, name, value);
    }
  }
}

function withSetting(
  { settings }: RoutineDescriptor,
  name: string,
  value: string | undefined,
): Partial<RoutineDescriptor> {
  refuseSessionMode(name);
  const others = settings.filter(([other]) => other !== name);
  return { settings: value === undefined ? others : [...others, [name, value]] };
}

export function invalidDefinition(message: string, detail?: string, hint?: string): SqlError {
  return new SqlError(SQLSTATE.INVALID_FUNCTION_DEFINITION, message, { detail, hint });
}
