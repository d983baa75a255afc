'use strict';
/* exported ClusterWires */

/**
 * @typedef {{x: number, y: number}} WirePoint
 * @typedef {{a: number, b: number, element: Element, handle: Element, curve: WirePoint[], box: DOMRect}} Wire
 */

/**
 * Draws the links between the cards of a cluster view, and the messages on them.
 *
 * Most messages take less than a pixel of the timeline. A dot is a message at its true position, and an arrow stays
 * for `trail` after it has arrived.
 */
class ClusterWires {
  /** The most messages that lead to a step, and the longest that a node may take between two of them. */
  static #CHAIN = { most: 4, gap: 20000 };

  #map;
  #data;
  /** Links lie under the cards, and messages over them. */
  #under = ClusterWires.#shape('svg', { class: 'wires' });
  #over = ClusterWires.#shape('svg', { class: 'traffic', 'aria-hidden': 'true' });
  /** @type {Map<string, Wire>} */
  #wires = new Map();
  /** @type {DOMRect[]} */
  #boxes = [];
  #em = 12;
  #width = 0;

  /**
   * @param {HTMLElement} map
   * @param {ClusterData} data
   * @param {number} length The duration of the timeline.
   * @param {(element: Element, detail: object) => void} [pick] Reports a chosen link.
   */
  constructor(map, data, length, pick) {
    this.#map = map;
    this.#data = data;
    this.trail = Math.max(1000, Number((length / 50).toPrecision(1)));
    const shape = ClusterWires.#shape;
    // A partition also cuts pairs that have nothing to say to each other, such as two clients.
    const cuts = data.cuts.filter(({ a, b }) => data.nodes[a].kind === 'client' && data.nodes[b].kind === 'server');
    const pairs = [...data.messages.map((it) => [it.from, it.to]), ...cuts.map((it) => [it.a, it.b])];
    const sorted = pairs.map((pair) => pair.sort((a, b) => a - b)).sort((one, other) => one[0] - other[0] || one[1] - other[1]);
    for (const [a, b] of sorted) {
      const key = ClusterWires.#key(a, b);
      if (a === b || this.#wires.has(key)) continue;
      const link = [data.nodes[a].name, data.nodes[b].name];
      const handle = shape('g', { class: 'handle', 'data-link': link.join(' ') }, shape('circle', {}), shape('text', {}), shape('title', {}));
      const element = shape('g', { class: 'wire' }, shape('path', { class: 'reach' }), shape('path', {}), handle);
      element.classList.toggle('watches', [a, b].some((node) => data.nodes[node].kind === 'monitor'));
      if (pick) {
        handle.setAttribute('role', 'button');
        handle.setAttribute('tabindex', '0');
        element.addEventListener('click', () => pick(handle, { link }));
        handle.addEventListener('keydown', (event) => {
          if (event.key !== 'Enter' && event.key !== ' ') return;
          event.preventDefault();
          pick(handle, { link });
        });
      }
      this.#wires.set(key, { a, b, element, handle, curve: [], box: new DOMRect() });
      this.#under.append(element);
    }
    map.classList.toggle('can-cut', data.cuts.length > 0);
    map.classList.toggle('can-lose', data.cuts.length > 0 || data.messages.some((it) => it.arrived === undefined));
    map.append(this.#under, this.#over);
  }

  /**
   * Returns the messages that lead to a node's step, oldest first: the last that it received, the last that the sender
   * of that one received, and so on.
   * @param {number} time
   * @param {string} [actor]
   */
  leadingTo(time, actor) {
    const { most, gap } = ClusterWires.#CHAIN;
    /** @type {ClusterMessage[]} */
    const chain = [];
    let [node, until] = [this.#data.nodes.findIndex((it) => it.name === actor), time];
    while (chain.length < most) {
      const received = this.#data.messages.filter(({ to, heartbeat, arrived = Infinity }) =>
        to === node && !heartbeat && arrived <= until && arrived > until - gap);
      const last = received.sort((one, other) => Number(one.arrived) - Number(other.arrived)).pop();
      if (!last) break;
      chain.unshift(last);
      // A client's request begins the exchange.
      if (this.#data.nodes[last.from].kind === 'client') break;
      [node, until] = [last.from, last.sent];
    }
    return chain;
  }

  /** @param {HTMLElement[]} cards One for each node. */
  layOut(cards) {
    const origin = this.#map.getBoundingClientRect();
    const em = (this.#em = parseFloat(getComputedStyle(this.#over).fontSize));
    this.#boxes = cards.map((card) => card.getBoundingClientRect())
      .map(({ x, y, width, height }) => new DOMRect(x - origin.x, y - origin.y, width, height));
    this.#width = origin.width;
    const taken = [...this.#boxes];
    for (const wire of this.#wires.values()) {
      const [one, other] = [this.#boxes[wire.a], this.#boxes[wire.b]];
      const apart = other.x + other.width / 2 - (one.x + one.width / 2);
      const isLevel = Math.abs(one.y - other.y) < em;
      /** @type {(box: DOMRect, towards: number, isTop: boolean) => WirePoint} */
      const port = (box, towards, isTop) => {
        const shift = isLevel ? (Math.sign(towards) * 0.25 * box.width ** 2) / Math.abs(towards) : towards * 0.12;
        return { x: box.x + box.width / 2 + Math.max(-0.42 * box.width, Math.min(0.42 * box.width, shift)), y: isTop ? box.top : box.bottom };
      };
      const [start, end] = [port(one, apart, isLevel || one.y > other.y), port(other, -apart, isLevel || other.y > one.y)];
      // An arc peaks at half its rise, and must stay within the map.
      const rise = isLevel ? Math.min(7 * em, 2 * em + Math.abs(end.x - start.x) * 0.16, 2 * start.y - em) : 0;
      wire.curve = [start, { x: (start.x + end.x) / 2, y: (start.y + end.y) / 2 - rise }, end];
      // Links cross in the middle, so a handle lies nearer the upper end.
      const upper = isLevel ? wire.curve : [start.y < end.y ? start : end, wire.curve[1]];
      const spot = this.#place(upper, [1.4 * em, 1.4 * em], taken, false);
      taken.push((wire.box = spot.box));
      for (const path of wire.element.querySelectorAll('path')) path.setAttribute('d', ClusterWires.#path(wire.curve));
      wire.handle.setAttribute('transform', `translate(${spot.x} ${spot.y})`);
    }
  }

  /**
   * @param {ClusterMoment} moment
   * @param {boolean} showsHeartbeats
   */
  draw({ time, actor }, showsHeartbeats) {
    const [shape, em] = [ClusterWires.#shape, this.#em];
    const cuts = this.#data.cuts.filter((cut) => cut.from <= time && time < (cut.to ?? Infinity));
    const taken = [...this.#boxes, ...this.#drawCuts(cuts)];
    const chain = this.leadingTo(time, actor);
    const recent = this.#data.messages.filter(({ sent, arrived = sent, heartbeat }) =>
      sent <= time && time - arrived < this.trail && (showsHeartbeats || !heartbeat));
    /** @type {Element[][]} */
    const [arrows, labels] = [[], []];
    // Each direction of a link shows one message, and a broadcast gets one label.
    const [routes, labelled] = [new Set(), new Set()];
    for (const message of [...chain, ...recent.reverse()]) {
      const { from, to, sent, arrived, label } = message;
      const wire = this.#wires.get(ClusterWires.#key(from, to));
      const route = `${this.#data.nodes[from].name} ${this.#data.nodes[to].name}`;
      if (!wire || routes.has(route)) continue;
      routes.add(route);
      // TCP delivers a message after a partition has healed.
      const underWay = cuts.some((cut) => cut.a === from && cut.b === to) ? 'blocked' : 'flying';
      const fate = arrived === undefined ? 'lost' : time < arrived ? underWay : 'arrived';
      const share = { lost: 0.4, blocked: 0.4, flying: (time - sent) / (Number(arrived) - sent), arrived: 1 }[fate];
      const place = chain.indexOf(message) + 1;
      const isAside = chain.length > 0 && !place && fate !== 'flying';
      const fading = fate === 'flying' || place ? 0 : (0.7 * Math.max(0, time - (arrived ?? sent))) / this.trail;
      const kind = `${fate}${place ? ' main' : ''}`;
      const curve = ClusterWires.#lane(from === wire.a ? wire.curve : [...wire.curve].reverse(), 0.25 * em);
      const attributes = { class: `packet ${kind}`, opacity: (isAside ? 0.45 : 1) * (1 - fading), 'data-route': route };
      arrows.unshift(shape('g', attributes, shape('path', { d: ClusterWires.#path(curve, share) }), this.#tip(curve, share, fate)));

      if (labelled.has(`${from} ${label}`) || isAside || labels.length >= 6) continue;
      const text = `${place && chain.length > 1 ? `${place}. ` : ''}${label}`;
      const [width, height] = [(text.length * 0.56 + 1) * em, 1.4 * em];
      const spot = this.#place(fate === 'lost' || fate === 'blocked' ? curve.slice(0, 2) : curve, [width, height], taken, true);
      if (spot.covered > 0 && !place) continue;
      taken.push(spot.box);
      labelled.add(`${from} ${label}`);
      const plate = shape('rect', { x: -width / 2, y: -height / 2, width, height, rx: height / 2 });
      labels.push(shape('g', { class: `label ${kind}`, transform: `translate(${spot.x} ${spot.y})` }, plate, shape('text', {}, text)));
    }
    this.#over.replaceChildren(...arrows, ...labels);
  }

  /**
   * Marks the links that are cut, and returns the boxes of the marks.
   * @param {ClusterCut[]} cuts
   */
  #drawCuts(cuts) {
    const { nodes } = this.#data;
    return [...this.#wires].flatMap(([key, { a, b, element, handle, box }]) => {
      const senders = new Set(cuts.filter((cut) => ClusterWires.#key(cut.a, cut.b) === key).map((cut) => nodes[cut.a].name));
      const state = ['', `, cut from ${[...senders]} only`, ', cut'][senders.size];
      element.classList.toggle('cut', senders.size > 0);
      handle.children[1].textContent = ['', '/', '✕'][senders.size];
      handle.children[2].textContent = `link between ${nodes[a].name} and ${nodes[b].name}${state}`;
      return state ? [box] : [];
    });
  }

  /**
   * Draws the end of a message's line: a dot, an arrowhead or a bar.
   * @param {WirePoint[]} curve
   * @param {number} share
   * @param {string} fate
   */
  #tip(curve, share, fate) {
    const tip = ClusterWires.#at(curve, share);
    const angle = (ClusterWires.#heading([ClusterWires.#at(curve, share - 0.01), tip]) * 180) / Math.PI;
    const d = { flying: 'M-5 0a5 5 0 1 0 10 0a5 5 0 1 0-10 0', arrived: 'M0 0l-9-4v8z' }[fate] ?? 'M0-6V6';
    return ClusterWires.#shape('path', { class: 'tip', d, transform: `translate(${tip.x} ${tip.y}) rotate(${angle}) scale(${this.#em / 12})` });
  }

  /**
   * Finds the spot on a curve, or `aside` to the right of it, at which a box covers the least of `taken`.
   * @param {WirePoint[]} curve
   * @param {number[]} size
   * @param {DOMRect[]} taken
   * @param {boolean} aside
   */
  #place(curve, [width, height], taken, aside) {
    const angle = ClusterWires.#heading(curve);
    const clearance = (Math.abs(Math.sin(angle)) * width + Math.abs(Math.cos(angle)) * height) / 2 + 2;
    const curves = aside ? [Math.min(clearance, width / 2), 0, -clearance].map((by) => ClusterWires.#lane(curve, by)) : [curve];
    const spots = curves.flatMap((it) => [0.5, 0.4, 0.6, 0.3, 0.7, 0.2, 0.8].map((share) => {
      const { x, y } = ClusterWires.#at(it, share);
      const box = new DOMRect(Math.max(0, Math.min(this.#width - width, x - width / 2)), Math.max(0, y - height / 2), width, height);
      const areas = taken.map(({ left, right, top, bottom }) =>
        Math.max(0, Math.min(right, box.right) - Math.max(left, box.left)) * Math.max(0, Math.min(bottom, box.bottom) - Math.max(top, box.top)));
      return { x: box.x + width / 2, y: box.y + height / 2, box, covered: areas.reduce((sum, area) => sum + area, 0) };
    }));
    return spots.reduce((best, spot) => (spot.covered < best.covered ? spot : best));
  }

  /**
   * Shifts a curve to its right, which separates the two directions of a link.
   * @param {WirePoint[]} curve
   * @param {number} by
   */
  static #lane(curve, by) {
    const angle = ClusterWires.#heading(curve);
    return curve.map(({ x, y }) => ({ x: x - Math.sin(angle) * by, y: y + Math.cos(angle) * by }));
  }

  /** @type {(curve: WirePoint[], share: number) => WirePoint} Evaluates a Bézier curve. */
  static #at = (curve, share) => {
    const closer = curve.slice(1).map(({ x, y }, index) =>
      ({ x: curve[index].x * (1 - share) + x * share, y: curve[index].y * (1 - share) + y * share }));
    return closer.length > 1 ? ClusterWires.#at(closer, share) : closer[0];
  };

  /** @type {(curve: WirePoint[], share?: number) => string} Describes the first `share` of a quadratic curve. */
  static #path = (curve, share = 1) => {
    const [control, end] = [ClusterWires.#at(curve.slice(0, 2), share), ClusterWires.#at(curve, share)];
    return `M${curve[0].x} ${curve[0].y}Q${control.x} ${control.y} ${end.x} ${end.y}`;
  };

  /** @type {(curve: WirePoint[]) => number} */
  static #heading = (curve) => Math.atan2(curve[curve.length - 1].y - curve[0].y, curve[curve.length - 1].x - curve[0].x);

  /** @type {(a: number, b: number) => string} */
  static #key = (a, b) => `${Math.min(a, b)} ${Math.max(a, b)}`;

  /**
   * @param {string} tag
   * @param {Record<string, string | number>} attributes
   * @param {...(Node | string)} children
   */
  static #shape(tag, attributes, ...children) {
    const element = document.createElementNS('http://www.w3.org/2000/svg', tag);
    for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, String(value));
    element.append(...children);
    return element;
  }
}
