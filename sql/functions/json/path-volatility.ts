/** Finds out whether the result of an SQL/JSON path depends on the session, without evaluating the path. */
import type { JsonPath, JsonPathItem } from '../../types/json/json-path.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { categoryOf } from '../../types/type-registry.ts';
import { hasZoneField } from './path-times.ts';

/** What is known about the time zone of a datetime item. Undefined stands for any other item. */
type Zoning = 'zoned' | 'local' | 'either' | undefined;

export interface PathTraits {
  /** The path computes with dates or times, whose text depends on the session's settings. */
  hasTimes: boolean;
  /** The path may convert between types with and without a time zone. */
  usesZone: boolean;
}

export function pathTraits(
  root: JsonPath,
  typeOfVariable: (name: string) => SqlType | undefined,
): PathTraits {
  const traits = { hasTimes: false, usesZone: false };
  const walk = (path: JsonPath, current: Zoning): Zoning =>
    path.reduce<Zoning>((before, item) => {
      const zoning = step(item, before, current);
      traits.hasTimes ||= zoning !== undefined;
      return zoning;
    }, undefined);
  const step = (item: JsonPathItem, before: Zoning, current: Zoning): Zoning => {
    switch (item.kind) {
      case '@':
        return current;
      case 'variable': {
        const type = typeOfVariable(item.text);
        if (type === undefined || categoryOf(type) !== 'D') return undefined;
        return type.name.endsWith('tz') ? 'zoned' : 'local';
      }
      case 'method':
        if (item.template !== undefined) return hasZoneField(item.template) ? 'zoned' : 'local';
        if (!/^(date|time)/.test(item.name)) return undefined;
        traits.usesZone ||= item.name !== 'datetime';
        return 'either';
      case 'filter':
        walk(item.condition, before);
        return before;
      case 'operation': {
        const [left, right] = [walk(item.left, current), walk(item.right, current)];
        if (left !== undefined && right !== undefined)
          traits.usesZone ||= left !== right || left === 'either';
        return undefined;
      }
      case 'subscripts':
        for (const { from, to = [] } of item.ranges)
          for (const bound of [from, to]) walk(bound, current);
        return before;
      default:
        if (!('operand' in item)) return before;
        walk(item.operand, current);
        return undefined;
    }
  };
  walk(root, undefined);
  return traits;
}
