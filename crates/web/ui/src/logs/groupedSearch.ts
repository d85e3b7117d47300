// Searches with parentheses and NOT, multiplied out into terms that must all hold.

export interface SearchTerm {
  /** A line needs one of them. Only `OR` gives more than one. */
  texts: string[];
  isExcluded: boolean;
  /** Whether a text compares a field, as `status>=500` does. */
  isFilter?: boolean;
}

/** A parenthesis, an operator before one, a phrase or quoted value, or a word with its own parentheses. */
const TOKEN =
  /-?\(|\)|(?:NOT|AND|OR)(?=\()|(?:-|[\p{L}\p{N}_.@-]+!?=)?["“„][^"“”]*["“”](?=[\s)]|$)|(?:[^\s()]|\([^\s()]*\)?)+/gu;
/** `status=(200 OR 404)` */
const VALUE_LIST = /(?<=^|\s)(-?)([\p{L}_@][\p{L}\p{N}_.@-]*)=\(([^\s()"]+(?: OR [^\s()"]+)+)\)(?=\s|$)/giu;
const MAX_TOKENS = 200;
const MAX_TERMS = 16;

/** `null` stands for a search that terms cannot express. */
type Terms = SearchTerm[] | null;

const both = (left: Terms, right: Terms): Terms => left && right && [...left, ...right];

function either(left: Terms, right: Terms): Terms {
  if (!left || !right || left.length * right.length > MAX_TERMS) return null;
  if ([...left, ...right].some(({ isExcluded }) => isExcluded)) return null;
  return left.flatMap((a) =>
    right.map((b) => ({ texts: [...a.texts, ...b.texts], isExcluded: false, isFilter: a.isFilter || b.isFilter })),
  );
}

class GroupParser {
  /** Log lines have parentheses and NOT too. They are operators only together with OR, AND or a comparison. */
  hasOperators = false;
  private depth = 0;
  private readonly operators = new Set<string>();

  constructor(
    readonly tokens: string[],
    private readonly readTerms: (token: string) => SearchTerm[],
  ) {}

  parseAll(isNegated: boolean): Terms {
    let terms = this.parseAny(isNegated);
    while (this.tokens.length > 0 && this.tokens[0] !== ")") {
      terms = (isNegated ? either : both)(terms, this.parseAny(isNegated));
    }
    return terms;
  }

  private parseAny(isNegated: boolean): Terms {
    let terms = this.parseBoth(isNegated);
    while (this.eatOperator("OR")) terms = (isNegated ? both : either)(terms, this.parseBoth(isNegated));
    return terms;
  }

  private parseBoth(isNegated: boolean): Terms {
    let terms = this.parseOperand(isNegated);
    while (this.eatOperator("AND")) terms = (isNegated ? either : both)(terms, this.parseOperand(isNegated));
    return terms;
  }

  private parseOperand(isNegated: boolean): Terms {
    const token = this.tokens.shift();
    if (token === undefined || token === ")") return null;
    if (token === "(" || token === "-(") {
      this.depth++;
      const terms = this.parseAll(isNegated !== (token === "-("));
      this.depth--;
      return this.tokens.shift() === ")" ? terms : null;
    }

    const [next = ""] = this.tokens;
    if (token === "NOT" && (next === "(" || this.isComparison(next))) {
      this.hasOperators ||= next !== "(";
      return this.parseOperand(!isNegated);
    }
    this.hasOperators ||= this.depth > 0 && this.isComparison(token);
    return this.readTerms(token).map((term) => ({ ...term, isExcluded: term.isExcluded !== isNegated }));
  }

  private isComparison(token: string): boolean {
    return this.readTerms(token).some(({ isFilter }) => isFilter);
  }

  private eatOperator(operator: string): boolean {
    if (this.tokens[0] !== operator) return false;
    this.tokens.shift();
    this.operators.add(operator);
    this.hasOperators ||= this.depth > 0 || this.operators.size > 1;
    return true;
  }
}

function repeatField(_: string, minus: string, name: string, values: string): string {
  return `${minus}(${name}=${values.replaceAll(/ OR /gi, ` OR ${name}=`)})`;
}

/** Returns `null` if parentheses and NOT are to be searched as text. */
export function parseGroups(typed: string, readTerms: (token: string) => SearchTerm[]): Terms {
  const expanded = typed.includes('"') ? typed : typed.replace(VALUE_LIST, repeatField);
  const parser = new GroupParser(expanded.match(TOKEN) ?? [], readTerms);
  if (parser.tokens.length > MAX_TOKENS) return null;
  const terms = parser.parseAll(false);
  return parser.hasOperators && parser.tokens.length === 0 ? terms : null;
}
