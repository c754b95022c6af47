// Answers questions with Pagefind. It finds only pages that have all words, so each word is also looked up alone.

const FILLERS = new Set(`a about an and any are at be been between but by can could did do does for from get has have how i if
  in into is it its me my need of on or please should so that the their them there these this to use using want was way we what when
  where which who why will with would you your zyre`.split(/\s+/));
const NEGATIONS = /\b(?:cannot|(?:ca|wo|do|does|did|is|are)n['’]?t)\b/g;
const SHOWN = 10;
/** Factor for a page whose own search words have all words of the question as typed. Pagefind takes NATS for a plural of NAT. */
const EXACT_MATCH = 2;

/** Browsers let a site that is opened from the disk neither import nor fetch. So Pagefind's files come in one script. */
async function load() {
  const bytes = (name) => Uint8Array.from(atob(PAGEFIND_FILES[name]), (character) => character.charCodeAt(0));
  window.fetch = async (address) => new Response(bytes(String(address).split("/pagefind/").pop().split("?")[0]));
  const pagefind = await import(URL.createObjectURL(new Blob([bytes("pagefind.js")], { type: "text/javascript" })));
  await pagefind.options({
    basePath: "/pagefind/",
    baseUrl: "/",
    noWorker: true,
    excerptLength: 24,
    ranking: { metaWeights: { title: 4, words: 6 } },
  });
  return pagefind;
}

function wordsOf(question) {
  const words = question.toLowerCase().replace(NEGATIONS, "not").match(/[\w.-]*\w/g) ?? [];
  const telling = words.filter((word) => !FILLERS.has(word));
  return (telling.length ? telling : words).slice(0, 12);
}

function exactness(page, words) {
  const own = (page.meta.words ?? "").toLowerCase().split(/[^\w-]+/);
  return words.every((word) => own.includes(word)) ? EXACT_MATCH : 1;
}

/** The pages for a question, the best first. */
async function search(pagefind, question) {
  const words = wordsOf(question), pages = new Map();
  for (const word of words) {
    for (const result of (await pagefind.search(word)).results) {
      const page = pages.get(result.id) ?? { result, score: 0, words: 0 };
      if (result.score > page.result.score) page.result = result;
      page.score += result.score;
      page.words += 1;
      pages.set(result.id, page);
    }
  }
  const found = await Promise.all([...pages.values()].map(async (page) => ({ ...page, ...(await page.result.data()) })));
  const worth = (page) => page.score * Math.sqrt(page.words) * Number(page.meta.rank) * exactness(page, words);
  return found.sort((one, other) => worth(other) - worth(one)).slice(0, SHOWN);
}

/** A page's title, and a section whose heading has one of the words, or else the page's own excerpt. */
function entry(page, words) {
  const hits = ({ title }) => words.filter((word) => title.toLowerCase().includes(word.slice(0, 5))).length;
  const sections = page.sub_results.filter((section) => section.anchor && section.title !== page.meta.title && hits(section));
  const best = sections.sort((one, other) => hits(other) - hits(one))[0];
  const link = (text, url) => Object.assign(document.createElement("a"), { textContent: text, href: `.${url}` });
  const [heading, excerpt] = [document.createElement("h3"), document.createElement("p")];
  heading.append(link(page.meta.title, page.raw_url));
  excerpt.innerHTML = (best ?? page).excerpt; // Pagefind has escaped it, and added <mark>
  if (best) excerpt.prepend(link(best.title, best.url), ": ");
  return [heading, excerpt];
}

async function show() {
  const question = new URLSearchParams(location.search).get("q") ?? "";
  const summary = document.getElementById("summary");
  document.getElementById("question").value = question;
  summary.textContent = "Searching ...";
  const pages = await search(await load(), question);
  document.getElementById("found").replaceChildren(...pages.flatMap((page) => entry(page, wordsOf(question))));
  summary.textContent = pages.length ? "The best pages:" : question ? "Nothing was found." : "Type a question.";
}

show();
