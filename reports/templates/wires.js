'use strict';
/* exported ClusterWires */

/**
 * @typedef {{x: number, y: number}} WirePoint
 * @typedef {{a: number, b: number, cuts: ClusterCut[], element: Element, handle: Element, curve: WirePoint[], spot: WirePoint}} Wire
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
      const own = data.cuts.filter((cut) => ClusterWires.#key(cut.a, cut.b) === key);
      const element = shape('g', { class: own.length > 0 ? 'wire can-cut' : 'wire' }, shape('path', { class: 'reach' }), shape('path', {}), handle);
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
      this.#wires.set(key, { a, b, cuts: own, element, handle, curve: [], spot: { x: 0, y: 0 } });
      this.#under.append(element);
    }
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
      const rise = isLevel ? Math.min(7 * em, 2 * em + Math.abs(end.x - start.x) * 0.16) : 0;
      wire.curve = [start, { x: (start.x + end.x) / 2, y: (start.y + end.y) / 2 - rise }, end];
      const spot = (wire.spot = this.#place(wire.curve, [1.4 * em, 1.4 * em], taken, false));
      taken.push(spot.box);
      for (const path of wire.element.querySelectorAll('path')) path.setAttribute('d', ClusterWires.#path(wire.curve));
      wire.handle.setAttribute('transform', `translate(${wire.spot.x} ${wire.spot.y})`);
    }
  }

  /**
   * @param {ClusterMoment} moment
   * @param {boolean} showsHeartbeats
   */
  draw({ time, actor }, showsHeartbeats) {
    const { nodes, messages } = this.#data;
    const [shape, em, taken] = [ClusterWires.#shape, this.#em, [...this.#boxes]];
    for (const { a, b, cuts, element, handle, spot } of this.#wires.values()) {
      const current = cuts.filter((cut) => cut.from <= time && time < (cut.to ?? Infinity));
      const isOneWay = new Set(current.map((cut) => cut.a)).size === 1;
      const state = isOneWay ? `, cut from ${nodes[current[0].a].name} only` : current.length > 0 ? ', cut' : '';
      element.classList.toggle('cut', current.length > 0);
      handle.children[1].textContent = isOneWay ? '/' : state && '✕';
      handle.children[2].textContent = `link between ${nodes[a].name} and ${nodes[b].name}${state}`;
      if (state) taken.push(new DOMRect(spot.x - em / 2, spot.y - em / 2, em, em));
    }

    const chain = this.leadingTo(time, actor);
    const recent = messages.filter(({ sent, arrived = sent, heartbeat }) =>
      sent <= time && time - arrived < this.trail && (showsHeartbeats || !heartbeat));
    /** @type {Element[][]} */
    const [arrows, labels] = [[], []];
    // Each direction of a link shows one message, and a broadcast gets one label.
    const [directions, labelled] = [new Set(), new Set()];
    for (const message of [...chain, ...recent.reverse()]) {
      const { from, to, sent, arrived, label } = message;
      const wire = this.#wires.get(ClusterWires.#key(from, to));
      if (!wire || directions.has(`${from} ${to}`)) continue;
      directions.add(`${from} ${to}`);
      const curve = ClusterWires.#lane(from === wire.a ? wire.curve : [...wire.curve].reverse(), 0.25 * em);
      const isFlying = arrived !== undefined && time < arrived;
      const share = arrived === undefined ? 0.45 : isFlying ? (time - sent) / (arrived - sent) : 1;
      const [tip, before] = [ClusterWires.#at(curve, share), ClusterWires.#at(curve, share - 0.01)];
      const angle = (Math.atan2(tip.y - before.y, tip.x - before.x) * 180) / Math.PI;
      const outline = isFlying ? 'M-5 0a5 5 0 1 0 10 0a5 5 0 1 0-10 0' : arrived === undefined ? 'M0-6V6' : 'M0 0l-9-4v8z';
      const head = shape('path', { class: 'tip', d: outline, transform: `translate(${tip.x} ${tip.y}) rotate(${angle}) scale(${em / 12})` });
      const isMain = chain.length > 0 ? chain.includes(message) || sent >= chain[0].sent && chain.some((it) => it.from === from && it.label === label) : true;
      const opacity = isFlying || chain.includes(message) ? 1 : (isMain ? 1 : 0.45) * (1 - (0.7 * (time - (arrived ?? sent))) / this.trail);
      const kind = `packet${isFlying ? ' flying' : ''}${arrived === undefined ? ' lost' : ''}${chain.includes(message) ? ' main' : ''}`;
      const route = `${nodes[from].name} ${nodes[to].name}`;
      arrows.unshift(shape('g', { class: kind, opacity, 'data-route': route }, shape('path', { d: ClusterWires.#path(curve, share) }), head));

      if (labelled.has(`${from} ${label}`) || (!isMain && !isFlying) || labels.length >= 6) continue;
      const number = chain.length > 1 && chain.includes(message) ? `${chain.indexOf(message) + 1}. ` : '';
      const text = `${number}${label}${arrived === undefined ? ' (lost)' : ''}`;
      const [width, height] = [(text.length * 0.56 + 1) * em, 1.4 * em];
      const spot = this.#place(curve, [width, height], taken, true);
      if (spot.covered > 0 && !chain.includes(message)) continue;
      taken.push(spot.box);
      labelled.add(`${from} ${label}`);
      const plate = shape('rect', { x: -width / 2, y: -height / 2, width, height, rx: height / 2 });
      labels.push(shape('g', { class: `label ${kind}`, transform: `translate(${spot.x} ${spot.y})` }, plate, shape('text', {}, text)));
    }
    this.#over.replaceChildren(...arrows, ...labels);
  }

  /**
   * Finds the spot on a curve, or `aside` to the right of it, at which a box covers the least of `taken`.
   * @param {WirePoint[]} curve
   * @param {number[]} size
   * @param {DOMRect[]} taken
   * @param {boolean} aside
   */
  #place(curve, [width, height], taken, aside) {
    const angle = Math.atan2(curve[2].y - curve[0].y, curve[2].x - curve[0].x);
    const clearance = (Math.abs(Math.sin(angle)) * width + Math.abs(Math.cos(angle)) * height) / 2 + 2;
    const curves = aside ? [Math.min(clearance, width / 2), 0, -clearance].map((by) => ClusterWires.#lane(curve, by)) : [curve];
    const spots = curves.flatMap((it) => [0.5, 0.4, 0.6, 0.3, 0.7, 0.2, 0.8].map((share) => {
      const { x, y } = ClusterWires.#at(it, share);
      const box = new DOMRect(Math.max(0, Math.min(this.#width - width, x - width / 2)), y - height / 2, width, height);
      const areas = taken.map(({ left, right, top, bottom }) =>
        Math.max(0, Math.min(right, box.right) - Math.max(left, box.left)) * Math.max(0, Math.min(bottom, box.bottom) - Math.max(top, box.top)));
      return { x: box.x + width / 2, y, box, covered: areas.reduce((sum, area) => sum + area, 0) };
    }));
    return spots.reduce((best, spot) => (spot.covered < best.covered ? spot : best));
  }

  /**
   * Shifts a curve to its right, which separates the two directions of a link.
   * @param {WirePoint[]} curve
   * @param {number} by
   */
  static #lane(curve, by) {
    const angle = Math.atan2(curve[2].y - curve[0].y, curve[2].x - curve[0].x);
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
