// Places a graph in columns, with callers left of their callees. Measures are in pixels.
//
// Nodes take the even columns. An edge has a box of its own in each column that it crosses, so it passes behind no
// node, and no two labels overlap.

export interface GraphBox {
  left: number;
  top: number;
  width: number;
  height: number;
}

interface PlacedBox extends GraphBox {
  /** Its neighbours in the columns to the left and to the right. */
  before: GraphBox[];
  after: GraphBox[];
}

/** Between two different nodes. */
export type GraphEdge = [from: string, to: string];

const RIGHTWARD = { node: { width: 148, height: 46 }, label: { width: 108, height: 20 }, gap: 32 };
/** For a layout that is transposed afterwards. */
const DOWNWARD = { node: { width: 46, height: 148 }, label: { width: 20, height: 100 }, gap: 24 };
const ROW_GAP = 8;
/** Each sweep over the columns removes crossings. */
const SWEEPS = 4;

const middleOf = ({ top, height }: GraphBox) => top + height / 2;
const heightOf = (boxes: GraphBox[]) => boxes.reduce((sum, { height }) => sum + height + ROW_GAP, 0);
const mean = (numbers: number[]) => numbers.reduce((sum, number) => sum + number, 0) / numbers.length;

/** Puts each node right of all its callers, except those that close a cycle. */
function assignColumns(names: string[], edges: GraphEdge[]): Map<string, number> {
  const callees = new Map(names.map((name) => [name, [] as string[]]));
  for (const [from, to] of edges) callees.get(from)!.push(to);

  const visited = new Set<string>();
  const order: string[] = [];
  function visit(name: string) {
    if (visited.has(name)) return;
    visited.add(name);
    callees.get(name)!.forEach(visit);
    order.unshift(name);
  }
  const called = new Set(edges.map(([, to]) => to));
  [...names.filter((name) => !called.has(name)), ...names].forEach(visit);

  const columns = new Map<string, number>();
  for (const name of order) {
    const neighbours = edges.filter((edge) => edge.includes(name)).flat();
    columns.set(name, Math.max(...neighbours.map((other) => columns.get(other) ?? -2), -2) + 2);
  }
  return columns;
}

/** Puts the boxes of a column as near to their neighbours on one side as they fit into `height`. */
function stack(boxes: PlacedBox[], side: "before" | "after", height: number): void {
  for (const box of boxes) {
    if (box[side].length > 0) box.top = mean(box[side].map(middleOf)) - box.height / 2;
  }
  boxes.sort((a, b) => middleOf(a) - middleOf(b));

  // Overlaps are resolved once downward and once upward. The mean of both has none either.
  const lowered: number[] = [];
  let ceiling = 0;
  let lowest = height - heightOf(boxes);
  for (const box of boxes) {
    lowered.push(Math.min(Math.max(box.top, ceiling), lowest));
    ceiling = lowered.at(-1)! + box.height + ROW_GAP;
    lowest += box.height + ROW_GAP;
  }

  let raised = height;
  let highest = heightOf(boxes);
  for (const box of boxes.toReversed()) {
    highest -= box.height + ROW_GAP;
    raised = Math.max(Math.min(box.top, raised - box.height - ROW_GAP), highest);
    box.top = Math.round((raised + lowered.pop()!) / 2);
  }
}

/** Returns the SVG path from the first box through the others to the last. */
function pathThrough(boxes: GraphBox[]): string {
  const curves = boxes.slice(1).map((to, index) => {
    const from = boxes[index];
    const [start, end] = from.left < to.left ? [from.left + from.width, to.left] : [from.left, to.left + to.width];
    const bend = (start + end) / 2;
    return `${start} ${middleOf(from)}C${bend} ${middleOf(from)} ${bend} ${middleOf(to)} ${end} ${middleOf(to)}`;
  });
  return `M${curves.join("L")}`;
}

function layOutColumns(names: string[], edges: GraphEdge[], { node, label, gap }: typeof RIGHTWARD) {
  const columnOf = assignColumns(names, edges);
  const columns: PlacedBox[][] = [];
  function addBox(column: number, height: number): PlacedBox {
    const left = Math.ceil(column / 2) * node.width + Math.floor(column / 2) * label.width + column * gap;
    const box = { left, top: 0, width: (column % 2 ? label : node).width, height, before: [], after: [] };
    (columns[column] ??= []).push(box);
    return box;
  }

  const nodes = new Map(names.map((name) => [name, addBox(columnOf.get(name)!, node.height)]));
  const chains = edges.map((edge) => {
    const [left, right] = edge.toSorted((a, b) => columnOf.get(a)! - columnOf.get(b)!);
    const chain = [nodes.get(left)!];
    for (let column = columnOf.get(left)! + 1; column < columnOf.get(right)!; column++) {
      chain.push(addBox(column, chain.length === 1 ? label.height : 0));
    }
    chain.push(nodes.get(right)!);
    for (const [index, box] of chain.slice(1).entries()) {
      box.before.push(chain[index]);
      chain[index].after.push(box);
    }
    return { labelBox: chain[1], boxes: left === edge[0] ? chain : chain.toReversed() };
  });

  const tallest = Math.max(...columns.map(heightOf));
  for (let sweep = 0; sweep < SWEEPS; sweep++) {
    for (const column of columns) stack(column, "before", tallest);
    for (const column of columns.toReversed()) stack(column, "after", tallest);
  }

  return {
    nodes,
    routes: chains.map(({ labelBox, boxes }) => ({ label: labelBox, path: pathThrough(boxes) })),
    width: Math.max(...columns.map(([box]) => box.left + box.width)),
    height: tallest - ROW_GAP,
  };
}

/**
 * `names` must include the ends of all edges, and `routes` has the order of `edges`. A graph that exceeds `maxWidth`
 * runs downward if that is narrower. The caller must then swap the axes of all measures.
 */
export function layOut(names: string[], edges: GraphEdge[], maxWidth = Infinity) {
  const rightward = layOutColumns(names, edges, RIGHTWARD);
  const downward = layOutColumns(names, edges, DOWNWARD);
  const isTransposed = rightward.width > Math.max(maxWidth, downward.height);
  return { ...(isTransposed ? downward : rightward), isTransposed };
}
