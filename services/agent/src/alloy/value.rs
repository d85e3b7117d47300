//! A value with its line in Alloy's file. The translation is made of the same values.

use settings::yaml::{YamlContent, YamlNode, YamlPosition};

const SECRET_KEYS: [&str; 9] = [
    "password",
    "bearer_token",
    "credentials",
    "client_secret",
    "key",
    "headers",
    "http_headers",
    "proxy_connect_header",
    "endpoint_params",
];

#[derive(Debug, Clone)]
pub struct AlloyValue {
    pub line: u32,
    pub content: AlloyContent,
}

#[derive(Debug, Clone)]
pub enum AlloyContent {
    Null,
    Bool(bool),
    Number(f64),
    Text(String),
    List(Vec<AlloyValue>),
    Object(Vec<(String, AlloyValue)>),
    /// What a component exports, such as `loki.write.main.receiver`.
    Reference(String),
}

impl From<&str> for AlloyContent {
    fn from(text: &str) -> AlloyContent {
        AlloyContent::Text(text.to_owned())
    }
}

impl From<Vec<AlloyValue>> for AlloyContent {
    fn from(items: Vec<AlloyValue>) -> AlloyContent {
        AlloyContent::List(items)
    }
}

impl AlloyValue {
    pub fn new(line: u32, content: impl Into<AlloyContent>) -> AlloyValue {
        AlloyValue { line, content: content.into() }
    }

    pub fn object(line: u32) -> AlloyValue {
        AlloyValue::new(line, AlloyContent::Object(Vec::new()))
    }

    pub fn as_text(&self) -> Option<&str> {
        if let AlloyContent::Text(text) = &self.content { Some(text) } else { None }
    }

    /// Empty unless this is a list.
    pub fn items(&self) -> &[AlloyValue] {
        if let AlloyContent::List(items) = &self.content { items } else { &[] }
    }

    /// Empty unless this is an object.
    pub fn entries(&self) -> &[(String, AlloyValue)] {
        if let AlloyContent::Object(entries) = &self.content { entries } else { &[] }
    }

    pub fn get(&self, key: &str) -> Option<&AlloyValue> {
        self.entries().iter().find(|(name, _)| name == key).map(|(_, value)| value)
    }

    /// An empty text counts as absent.
    pub fn text_of(&self, key: &str) -> Option<&str> {
        self.get(key)?.as_text().filter(|text| !text.is_empty())
    }

    pub fn items_of(&self, key: &str) -> &[AlloyValue] {
        self.get(key).map_or(&[], AlloyValue::items)
    }

    pub fn take(&mut self, key: &str) -> Option<AlloyValue> {
        let AlloyContent::Object(entries) = &mut self.content else { return None };
        let index = entries.iter().position(|(name, _)| name == key)?;
        Some(entries.remove(index).1)
    }

    pub fn set(&mut self, key: &str, value: AlloyValue) {
        self.take(key);
        if let AlloyContent::Object(entries) = &mut self.content {
            entries.push((key.to_owned(), value));
        }
    }

    /// Sets a key on the line of this object.
    pub fn with(mut self, key: &str, content: impl Into<AlloyContent>) -> AlloyValue {
        self.set(key, AlloyValue::new(self.line, content));
        self
    }

    /// Adds to the list under a key, which the first item creates.
    pub fn append(&mut self, key: &str, items: impl IntoIterator<Item = AlloyValue>) {
        for item in items {
            let mut list = self.take(key).unwrap_or_else(|| AlloyValue::new(item.line, Vec::new()));
            if let AlloyContent::List(items) = &mut list.content {
                items.push(item);
            }
            self.set(key, list);
        }
    }

    /// Whether this is the zero value of its type.
    pub fn is_zero(&self) -> bool {
        match &self.content {
            AlloyContent::Bool(value) => !value,
            AlloyContent::Number(number) => *number == 0.0,
            AlloyContent::Text(text) | AlloyContent::Reference(text) => text.is_empty(),
            _ => self.children().next().is_none(),
        }
    }

    /// Whether a text or a key at any depth is this word.
    pub fn mentions(&self, word: &str) -> bool {
        self.as_text() == Some(word) || self.get(word).is_some() || self.children().any(|child| child.mentions(word))
    }

    pub fn find_reference(&self) -> Option<&str> {
        match &self.content {
            AlloyContent::Reference(path) => Some(path),
            _ => self.children().find_map(AlloyValue::find_reference),
        }
    }

    pub fn memory_bytes(&self) -> usize {
        let keys: usize = self.entries().iter().map(|(key, _)| key.len()).sum();
        let children: usize = self.children().map(AlloyValue::memory_bytes).sum();
        size_of::<AlloyValue>() + self.as_text().map_or(0, str::len) + keys + children
    }

    pub fn without_secrets(mut self) -> AlloyValue {
        self.hide_secrets(false);
        self
    }

    /// A null becomes an empty text, which is what it means in Alloy's maps.
    pub fn to_node(&self) -> YamlNode {
        let entry = |(key, value): &(String, AlloyValue)| {
            (AlloyValue::new(value.line, key.as_str()).to_node(), value.to_node())
        };
        let (content, text) = match &self.content {
            AlloyContent::Null => (YamlContent::Text, String::new()),
            AlloyContent::Bool(value) => (YamlContent::Bool(*value), value.to_string()),
            AlloyContent::Number(number) => (YamlContent::Text, number.to_string()),
            AlloyContent::Text(text) | AlloyContent::Reference(text) => (YamlContent::Text, text.clone()),
            AlloyContent::List(items) => (YamlContent::List(items.iter().map(Self::to_node).collect()), String::new()),
            AlloyContent::Object(entries) => (YamlContent::Map(entries.iter().map(entry).collect()), String::new()),
        };
        YamlNode { position: YamlPosition { line: self.line, column: 1 }, text, content, has_custom_tag: false }
    }

    fn children(&self) -> impl Iterator<Item = &AlloyValue> {
        self.items().iter().chain(self.entries().iter().map(|(_, value)| value))
    }

    fn hide_secrets(&mut self, is_secret: bool) {
        match &mut self.content {
            AlloyContent::Text(text) if is_secret => *text = "<secret>".to_owned(),
            AlloyContent::Text(text) if text.contains("://") && text.contains('@') => {
                *text = settings::redact_url(text)
            }
            AlloyContent::List(items) => items.iter_mut().for_each(|item| item.hide_secrets(is_secret)),
            AlloyContent::Object(entries) => {
                for (key, value) in entries {
                    let is_in_rows = key == "pipeline_stages" || key == "attributes" || key.ends_with("labels");
                    if (is_secret || !is_in_rows) && !key.eq_ignore_ascii_case(tenancy::TENANT_HEADER.as_str()) {
                        value.hide_secrets(is_secret || SECRET_KEYS.contains(&key.as_str()));
                    }
                }
            }
            _ => {}
        }
    }
}
