// Random graphs, with and without cycles.

import { expect, test } from "vitest";
import { seededRandom } from "../fixture";
import { type GraphBox, type GraphEdge, layOut } from "./layout";

const isBefore = (a: GraphBox, b: GraphBox) => a.left + a.width <= b.left || a.top + a.height <= b.top;

test.for([1, 2, 3, 4, 9, 10, 99, 100])("%i nodes and their labels do not overlap", (count) => {
  const random = seededRandom(count);
  const hasCycles = count % 2 === 0;
  const names = Array.from({ length: count }, (_, n) => String(n));
  const pairs = Array.from({ length: 2 * count }, (): GraphEdge => [names[random(count)], names[random(count)]]);
  const edges = pairs.filter(([from, to]) => (hasCycles ? from !== to : from < to));

  const { nodes, routes } = layOut(names, edges);
  const boxes = [...nodes.values(), ...routes.map(({ label }) => label)];
  expect(boxes.some((a, at) => a.top < 0 || boxes.slice(0, at).some((b) => !isBefore(a, b) && !isBefore(b, a)))).toBe(
    false,
  );

  for (const [index, edge] of edges.entries()) {
    const [from, to] = edge.map((name) => nodes.get(name)!);
    const tip = routes[index].path.split(" ").slice(-2).map(Number);
    expect(tip).toEqual([to.left + (hasCycles && to.left < from.left ? to.width : 0), to.top + to.height / 2]);
  }
});
