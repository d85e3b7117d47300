//! The market value of what a project has served, and of the resources that it has used.

use crate::totals::MonthTotals;
use page_html::format::format_share;
use usage::HostingPrices;

/// Each start of an agent leaves a gap of seconds, which is not worth a note.
const MIN_WHOLE_COVERAGE: f64 = 0.99;

/// One part of a market value.
pub struct PricedAmount {
    pub price: f64,
    pub unit: &'static str,
    name: &'static str,
    /// `None` is unknown.
    amount: Option<f64>,
}

/// Returns the amounts that have a price.
pub fn list_priced_amounts(totals: &MonthTotals, prices: &HostingPrices) -> Vec<PricedAmount> {
    let all = [
        (prices.core_hour, "core hour", "core hours", totals.resources.core_hours),
        (prices.memory_gib_hour, "GiB hour of memory", "memory", totals.resources.memory_gib_hours),
        (prices.million_requests, "million requests", "requests", totals.requests.map(|count| count as f64 / 1e6)),
        (prices.delivered_gb, "GB delivered", "delivered data", totals.delivered_bytes.map(|bytes| bytes as f64 / 1e9)),
    ];
    let priced = all.into_iter().filter(|(price, ..)| *price > 0.0);
    priced.map(|(price, unit, name, amount)| PricedAmount { price, unit, name, amount }).collect()
}

impl MonthTotals {
    /// The value has only what is known.
    pub fn with_market_value(self, prices: &HostingPrices) -> MonthTotals {
        let values = list_priced_amounts(&self, prices).into_iter().filter_map(|part| Some(part.price * part.amount?));
        MonthTotals { market_value: values.reduce(|sum, value| sum + value), ..self }
    }

    /// Whether both market values have the same parts, and lack no resources.
    pub fn is_valued_like(&self, other: &MonthTotals) -> bool {
        let list_known = |totals: &MonthTotals| {
            let resources = totals.resources;
            [resources.core_hours.is_some(), resources.memory_gib_hours.is_some(), totals.delivered_bytes.is_some()]
        };
        list_known(self) == list_known(other) && !self.lacks_resources() && !other.lacks_resources()
    }

    fn lacks_resources(&self) -> bool {
        self.resources.is_known() && self.resources.coverage < MIN_WHOLE_COVERAGE
    }

    /// Sentences for the reader on what the resources and the market value lack.
    pub fn list_hosting_notes(&self, prices: &HostingPrices) -> Vec<String> {
        let mut notes = Vec::new();
        if self.lacks_resources() {
            let share = format_share(self.resources.coverage);
            notes.push(format!(
                "Cores and memory were measured for {share} of the time, and only that time is counted."
            ));
        }

        let unknown = list_priced_amounts(self, prices).into_iter().filter(|part| part.amount.is_none());
        let names = Vec::from_iter(unknown.map(|part| part.name));
        if self.market_value.is_some() && !names.is_empty() {
            notes.push(format!("The market value leaves out what is unknown: {}.", names.join(", ")));
        }
        notes
    }
}
