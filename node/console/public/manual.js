// The console's content security policy lets no form be submitted, so a search is opened as a link.
const form = document.forms[0];
form?.addEventListener('submit', (event) => {
  event.preventDefault();
  const query = String(new FormData(form).get('q'));
  location.assign(`${form.action}?q=${encodeURIComponent(query)}`);
});

// The language switch opens the section that the address names. The extra anchors of a Chinese page are already English.
const link = /** @type {HTMLAnchorElement | null} */ (document.querySelector('a.switch'));
link?.addEventListener('click', () => {
  link.hash = document.querySelector(':target')?.getAttribute('data-translated') ?? location.hash;
});
