# The manual as a searchable site: CONTRIBUTING.md#the-site. The pages are the repository's Markdown
# files, which scripts/site/hooks.py collects. The navigation comes from docs/README.md.
site_name: weir
site_description: Asynchronous federated learning, in a simulator or on a fault-tolerant cluster
docs_dir: scripts/site/assets
site_dir: dist/site
use_directory_urls: false
strict: true
hooks: [scripts/site/hooks.py]
watch: [README.md, docs]

validation:
  nav: {omitted_files: info, not_found: warn}
  links: {not_found: warn, anchors: warn, absolute_links: warn, unrecognized_links: warn}

theme:
  name: material
  font: false # the site loads nothing from other hosts
  icon: {logo: material/waves}
  features: [navigation.tabs, navigation.footer, navigation.top, search.highlight, content.code.copy]
  palette:
    - media: "(prefers-color-scheme)"
      toggle: {icon: material/brightness-auto, name: Switch to light mode}
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: blue grey
      toggle: {icon: material/brightness-7, name: Switch to dark mode}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: blue grey
      toggle: {icon: material/brightness-4, name: Follow the system}
extra_css: [site.css]
extra: {generator: false}

plugins:
  - search:
      separator: '[\s\-,:!=\[\]()"`/]+|\.(?!\d)' # aggregate.kind is found by either word

markdown_extensions:
  - tables
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}} # GitHub's anchors
