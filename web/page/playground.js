'use strict';
/* global Dom, Engine, FaultEditor, ResultView */

/** Connects the controls, the address and the engine. The page only ever shows a setup that the engine has accepted. */
class Playground {
  /** The time after which a run can be cancelled, in milliseconds. */
  static #PATIENCE = 400;

  #engine;
  #catalogue;
  #result;
  #faults;
  /** @type {PlayedRun | undefined} */
  #run;
  /** The setup with every edit so far, which may be ahead of the run. */
  #wanted;
  /** @type {string | undefined} The request that waits for the engine. A newer one replaces it. */
  #queued;
  #isRunning = false;
  /** The fragment of the run that is shown. */
  #fragment = '';

  static async start() {
    const engine = new Engine(Dom.get('worker').textContent, Dom.get('engine').textContent);
    try {
      new Playground(engine, await engine.start()).#followLink();
    } catch (error) {
      Playground.#report(error);
    }
    Dom.get('loading').remove();
  }

  /** @param {unknown} error `undefined` clears the message. */
  static #report(error) {
    Object.assign(Dom.get('error'), { hidden: !error, textContent: error instanceof Error ? error.message : '' });
  }

  /**
   * @param {Engine} engine
   * @param {Catalogue} catalogue
   */
  constructor(engine, catalogue) {
    this.#engine = engine;
    this.#catalogue = catalogue;
    this.#wanted = catalogue.setup;
    this.#result = new ResultView(catalogue, (setup) => this.#play(setup));
    this.#faults = new FaultEditor(catalogue.ranges, (change) => this.#edit((setup) => change(setup.faults)));

    for (const label of new Set(catalogue.locks.map((it) => it.group))) {
      const locks = catalogue.locks.filter((it) => it.group === label);
      const options = locks.map((it) => Dom.make('option', { title: it.summary }, it.name));
      Dom.get('lock').append(Dom.make('optgroup', { label }, ...options));
    }
    Dom.get('challenge').append(...catalogue.challenges.map((it) => new Option(it.title, it.setup.challenge)));

    /** @type {(id: string, change: (setup: Setup, field: HTMLInputElement) => void) => void} */
    const on = (id, change) => Dom.get(id).addEventListener('change', () => this.#edit((setup) => change(setup, Dom.field(id))));
    on('lock', (setup, { value }) => this.#changeLock(setup, value));
    on('lease', (setup, field) => (setup.lease = field.value ? Math.round(field.valueAsNumber * 1000) : undefined));
    on('seed', (setup, field) => (setup.seed = Math.max(0, Math.round(field.valueAsNumber) || 0)));
    on('fence', (setup, { value }) => (setup.fence = value));
    on('fenced', (setup, { checked }) => (setup.fence = checked ? Dom.field('fence').value : 'off'));
    Dom.get('challenge').onchange = () => {
      const chosen = catalogue.challenges.find((it) => it.setup.challenge === Dom.field('challenge').value);
      this.#play(chosen?.setup ?? { ...this.#wanted, challenge: undefined });
    };
    Dom.get('controls').onsubmit = (event) => event.preventDefault();
    Dom.get('cancel').onclick = () => {
      this.#queued = undefined;
      engine.stop('The run was cancelled.');
    };
    Dom.get('stage').addEventListener('stagepick', (event) => {
      const { stage } = this.#result;
      stage?.pause();
      // Rounding up keeps everything that the playhead has already passed.
      if (stage && this.#run) this.#faults.offer(this.#run, /** @type {CustomEvent} */ (event).detail, Math.ceil(stage.time / 1000));
    });
    addEventListener('hashchange', () => location.hash !== this.#fragment && this.#followLink());
  }

  /** @param {string} name */
  #lock(name) {
    return this.#catalogue.locks.find((it) => it.name === name) ?? this.#catalogue.locks[0];
  }

  /**
   * Keeps the fence and the faults that the new lock can have.
   * @param {Setup} setup
   * @param {string} name
   */
  #changeLock(setup, name) {
    const { family, fences, keeps_ledger } = this.#lock(name);
    const isCommon = (/** @type {string | undefined} */ node) => !node || /^(client-|ledger$)/.test(node);
    if (family !== this.#lock(setup.lock).family) setup.faults = setup.faults.filter((it) => isCommon(it.node) && isCommon(it.to));
    if (keeps_ledger) setup.faults = setup.faults.filter((it) => ![it.node, it.to].includes('ledger'));
    if (setup.fence !== 'off' && !fences.includes(setup.fence)) setup.fence = fences[0];
    setup.lock = name;
  }

  /** Passes the fragment to the engine unread, because anyone may have written it. */
  #followLink() {
    const encoded = location.hash.slice(1);
    if (!encoded) return this.#play(this.#catalogue.setup);
    try {
      this.#request(atob(encoded.replaceAll('-', '+').replaceAll('_', '/')));
    } catch {
      this.#request(encoded);
    }
  }

  /** @param {(setup: Setup) => void} change */
  #edit(change) {
    const setup = structuredClone(this.#wanted);
    change(setup);
    this.#play(setup);
  }

  /** @param {Setup} setup */
  #play(setup) {
    this.#wanted = setup;
    this.#request(JSON.stringify(setup));
  }

  /** @param {string} request */
  async #request(request) {
    this.#queued = request;
    if (this.#isRunning) return;
    this.#setRunning(true);
    let failure;
    while (this.#queued !== undefined) {
      const [next, timer] = [this.#queued, setTimeout(() => (Dom.get('busy').hidden = false), Playground.#PATIENCE)];
      this.#queued = failure = undefined;
      try {
        this.#show(await this.#engine.run(next));
      } catch (error) {
        failure = error;
      }
      clearTimeout(timer);
      Dom.get('busy').hidden = true;
    }
    Playground.#report(failure);
    // A bad link still leaves a playground to use.
    if (!this.#run) await this.#engine.run(JSON.stringify(this.#catalogue.setup)).then((run) => this.#show(run), Playground.#report);
    if (this.#run) this.#showSetup(this.#run);
    this.#setRunning(false);
    if (this.#queued !== undefined) this.#request(this.#queued);
  }

  /** @param {boolean} isRunning */
  #setRunning(isRunning) {
    this.#isRunning = isRunning;
    document.body.ariaBusy = String(isRunning);
  }

  /** @param {PlayedRun} run */
  #show(run) {
    this.#run = run;
    document.querySelector('main')?.removeAttribute('hidden');
    this.#result.show(run);
  }

  /**
   * Makes the controls and the address agree with a run.
   * @param {PlayedRun} run
   */
  #showSetup(run) {
    const { lock, fence, lease, seed, challenge = '' } = (this.#wanted = run.setup);
    const { fences, summary } = this.#lock(lock);
    // The switch returns to the fence that was last chosen.
    const kind = [fence, Dom.field('fence').value].find((it) => fences.includes(it)) ?? fences[0];
    Dom.get('fence').replaceChildren(...fences.map((it) => Dom.make('option', { title: this.#catalogue.fences[it] }, it)));
    const values = { lock, fence: kind, lease: lease ? lease / 1000 : '', seed, challenge };
    for (const [id, value] of Object.entries(values)) Dom.field(id).value = String(value);
    Dom.get('lock').title = summary;
    Dom.field('lease').placeholder = String(run.lease / 1000);
    Dom.field('fenced').checked = fence !== 'off';
    Dom.get('controls').inert = false;
    this.#faults.show(run);
    this.#fragment = `#${btoa(JSON.stringify(run.setup)).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '')}`;
    if (location.hash !== this.#fragment) location.replace(this.#fragment);
  }
}

Playground.start();
