/**
 * The extension earthdistance: distances on a sphere. The functions on cubes are written in SQL, because users may
 * replace `earth()` to choose another radius or unit.
 */
import { infix } from '../../functions/operators/operator-entry.ts';
import { POINT } from '../../types/modules/geometry.ts';
import { pointOf } from '../../types/modules/shapes.ts';
import { FLOAT8 } from '../../types/sql-type.ts';
import type { Extension } from '../extension.ts';
import { namedOperators } from '../native-routines.ts';

const RADIUS_MILES = 3958.747716;
const TURN = 2 * Math.PI;

/** The haversine formula, for points of the form (longitude, latitude). */
function milesBetween(from: Uint8Array, to: Uint8Array): number {
  const radians = (degrees: number): number => (degrees / 360) * TURN;
  const [a, b] = [pointOf(from), pointOf(to)];
  const apart = Math.abs(radians(a.x) - radians(b.x));
  const east = Math.sin(Math.min(apart, TURN - apart) / 2);
  const north = Math.sin((radians(a.y) - radians(b.y)) / 2);
  const haversine = north * north + Math.cos(radians(a.y)) * Math.cos(radians(b.y)) * east * east;
  return 2 * RADIUS_MILES * Math.asin(Math.min(1, Math.sqrt(haversine)));
}

const PURE = 'IMMUTABLE STRICT PARALLEL SAFE';

const SCRIPT = `
  CREATE FUNCTION earth() RETURNS float8 IMMUTABLE PARALLEL SAFE RETURN 6378168::float8;
  CREATE DOMAIN earth AS cube
    CONSTRAINT not_point CHECK (cube_is_point(VALUE))
    CONSTRAINT not_3d CHECK (cube_dim(VALUE) <= 3)
    CONSTRAINT on_surface CHECK (abs(cube_distance(VALUE, '0'::cube) / earth() - 1::float8) < 1e-6::float8);
  CREATE FUNCTION sec_to_gc(float8) RETURNS float8 ${PURE}
    RETURN 2::float8 * earth() * asin(least(1, greatest(0, $1 / (2::float8 * earth()))));
  CREATE FUNCTION gc_to_sec(float8) RETURNS float8 ${PURE}
    RETURN 2::float8 * earth() * sin(least(pi(), greatest(0, $1 / earth())) / 2::float8);
  CREATE FUNCTION ll_to_earth(float8, float8) RETURNS earth ${PURE}
    RETURN cube(ARRAY[
      earth() * cos(radians($1)) * cos(radians($2)),
      earth() * cos(radians($1)) * sin(radians($2)),
      earth() * sin(radians($1))])::earth;
  CREATE FUNCTION latitude(earth) RETURNS float8 ${PURE}
    RETURN degrees(asin(least(1, greatest(-1, cube_ll_coord($1::cube, 3) / earth()))));
  CREATE FUNCTION longitude(earth) RETURNS float8 ${PURE}
    RETURN degrees(atan2(cube_ll_coord($1::cube, 2), cube_ll_coord($1::cube, 1)));
  CREATE FUNCTION earth_distance(earth, earth) RETURNS float8 ${PURE}
    RETURN sec_to_gc(cube_distance($1::cube, $2::cube));
  CREATE FUNCTION earth_box(earth, float8) RETURNS cube ${PURE}
    RETURN cube_enlarge($1::cube, gc_to_sec($2), 3);`;

export const EARTHDISTANCE_EXTENSION: Extension = {
  name: 'earthdistance',
  version: '1.2',
  comment: 'calculate great-circle distances on the surface of the Earth',
  isTrusted: false,
  requires: ['cube'],
  routines: () =>
    namedOperators({ geo_distance: infix('<@>', [POINT, POINT, FLOAT8], milesBetween) }),
  script: SCRIPT,
};
