// Geographic values. Each is made from its parts or from GeoJSON, and is stored as GeoJSON.

import { callable } from '../api';
import { invalid, wrongType } from '../errors';
import { isList, isObject, type Members } from '../objects';

type Position = [number, number];

export abstract class Geometry {
  abstract toJSON(): { type: string; coordinates: unknown };

  toString(): string {
    return JSON.stringify(this.toJSON().coordinates);
  }
}

/** The elements of a list, or the coordinates of a GeoJSON object. */
function elementsOf(type: string, given: unknown, countMin: number): unknown[] {
  const source = given instanceof Geometry ? given.toJSON() : given;
  const elements = isObject(source) && source.type === type ? source.coordinates : source;
  if (!isList(elements) || elements.length < countMin) throw wrongType(`a ${type}`, `GeoJSON or an array of at least ${countMin} elements`);
  return elements;
}

function degrees(name: string, value: unknown, max: number): number {
  if (typeof value !== 'number') throw wrongType(name, 'a number');
  if (!(Math.abs(value) <= max)) throw invalid(`${name} must be between -${max} and ${max}, not ${value}`);
  return value;
}

const coordinatesOf = <C>(parts: { toJSON(): { coordinates: C } }[]) => parts.map((part) => part.toJSON().coordinates);

class Point extends Geometry {
  longitude: number;
  latitude: number;

  constructor(first: unknown, second?: unknown) {
    super();
    const [longitude, latitude] = typeof first === 'object' ? elementsOf('Point', first, 2) : [first, second];
    this.longitude = degrees('longitude', longitude, 180);
    this.latitude = degrees('latitude', latitude, 90);
  }

  toJSON() {
    return { type: 'Point' as const, coordinates: [this.longitude, this.latitude] as Position };
  }
}

class MultiPoint extends Geometry {
  points: Point[];

  constructor(points: unknown) {
    super();
    this.points = elementsOf('MultiPoint', points, 1).map((point) => new Point(point));
  }

  toJSON() {
    return { type: 'MultiPoint' as const, coordinates: coordinatesOf(this.points) };
  }
}

class LineString extends Geometry {
  points: Point[];

  constructor(points: unknown) {
    super();
    this.points = elementsOf('LineString', points, 2).map((point) => new Point(point));
  }

  toJSON() {
    return { type: 'LineString' as const, coordinates: coordinatesOf(this.points) };
  }
}

class MultiLineString extends Geometry {
  lines: LineString[];

  constructor(lines: unknown) {
    super();
    this.lines = elementsOf('MultiLineString', lines, 1).map((line) => new LineString(line));
  }

  toJSON() {
    return { type: 'MultiLineString' as const, coordinates: coordinatesOf(this.lines) };
  }
}

class Polygon extends Geometry {
  lines: LineString[];

  constructor(lines: unknown) {
    super();
    this.lines = elementsOf('Polygon', lines, 1).map((line) => new LineString(line));
    if (this.lines.some(({ points }) => String(points[0]) !== String(points[points.length - 1]))) {
      throw invalid('each ring of a Polygon must end at its first point');
    }
  }

  toJSON() {
    return { type: 'Polygon' as const, coordinates: coordinatesOf(this.lines) };
  }
}

class MultiPolygon extends Geometry {
  polygons: Polygon[];

  constructor(polygons: unknown) {
    super();
    this.polygons = elementsOf('MultiPolygon', polygons, 1).map((polygon) => new Polygon(polygon));
  }

  toJSON() {
    return { type: 'MultiPolygon' as const, coordinates: coordinatesOf(this.polygons) };
  }
}

export const Geo = {
  Point: callable(Point),
  MultiPoint: callable(MultiPoint),
  LineString: callable(LineString),
  MultiLineString: callable(MultiLineString),
  Polygon: callable(Polygon),
  MultiPolygon: callable(MultiPolygon),
};

/** The geometry that a stored object denotes, provided that converting it loses nothing. */
export function geometryOf(stored: Members): Geometry | undefined {
  const { type, coordinates } = stored;
  if (!coordinates || Object.keys(stored).length !== 2 || !Object.keys(Geo).includes(type as string)) return undefined;
  try {
    const geometry = Geo[type as keyof typeof Geo](stored);
    return geometry.toString() === JSON.stringify(coordinates) ? geometry : undefined;
  } catch {
    return undefined;
  }
}
