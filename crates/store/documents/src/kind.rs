//! The kinds of documents. A kind that is declared here has a quota, is backed up, and ends with its tenant.

/// A tenant owns the documents of a kind, unless its line says otherwise.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DocumentKind {
    Dashboard,
    /// Its id is `ID.NUMBER.HASH`. Its first line is a note, and the rest is the dashboard.
    DashboardVersion,
    Search,
    /// Its id is the hash of its secret.
    Link,
    /// Its id is the application, and its body the Unix second.
    Dismissal,
    /// Its id is an [`crate::error_mark_id`].
    ErrorMark,
    /// What the judge remembers of all applications.
    HealthRecords,
    /// The open and past outages of a tenant.
    Outages,
    /// The texts of their causes.
    OutageQuotes,
    /// Its id is the application or the service.
    Objective,
    /// Its id is its name.
    Service,
    /// Of the installation, with a part for each tenant that it shows.
    StatusPage,
    /// What the page with the same id has last read of a tenant.
    PageReadings,
    /// Of the installation: a visitor has asked for the mails of a page. Its id is `PAGE.SECRET`.
    PageSignup,
    /// Of the installation: an address that has confirmed its sign-up, with the same id.
    PageSubscriber,
    /// Of the installation. Its only part is `null`, and goes with the tenant that manages it.
    Report,
    /// Of the installation. Its id is the serial number of its report.
    ReportLink,
    /// Of the installation: what the file of a project has declared, with a part for each of its tenants.
    Project,
}

#[derive(Debug, Clone, Copy)]
pub struct KindRules {
    /// A plural. It is stored, so it never changes.
    pub name: &'static str,
    /// For each owner.
    pub max_count: usize,
    /// For all bodies of an owner. `None` if each is small.
    pub max_total_bytes: Option<u64>,
    /// Whether the control group has the bodies, so that reads and saves need no bucket.
    pub is_inline: bool,
    /// Whether it shows a tenant in public, and therefore ends as soon as the tenant's deletion is requested.
    pub ends_early: bool,
    /// Whether it has text from rows, which delete requests must reach.
    pub quotes_rows: bool,
}

impl DocumentKind {
    pub const ALL: [DocumentKind; 18] = [
        DocumentKind::Dashboard,
        DocumentKind::DashboardVersion,
        DocumentKind::Search,
        DocumentKind::Link,
        DocumentKind::Dismissal,
        DocumentKind::ErrorMark,
        DocumentKind::HealthRecords,
        DocumentKind::Outages,
        DocumentKind::OutageQuotes,
        DocumentKind::Objective,
        DocumentKind::Service,
        DocumentKind::StatusPage,
        DocumentKind::PageReadings,
        DocumentKind::PageSignup,
        DocumentKind::PageSubscriber,
        DocumentKind::Report,
        DocumentKind::ReportLink,
        DocumentKind::Project,
    ];

    pub const fn rules(self) -> KindRules {
        match self {
            DocumentKind::Dashboard => in_bucket("dashboards", 200, 32),
            // A save deletes the oldest versions before they reach this.
            DocumentKind::DashboardVersion => in_bucket("dashboard-versions", 5000, 128),
            DocumentKind::Search => in_bucket("searches", 200, 32),
            DocumentKind::Link => KindRules { ends_early: true, ..in_bucket("links", 200, 32) },
            DocumentKind::Dismissal => inline("dismissals", 500),
            DocumentKind::ErrorMark => KindRules { quotes_rows: true, ..inline("error-marks", 200) },
            DocumentKind::HealthRecords => KindRules { quotes_rows: true, ..in_bucket("health-records", 10, 64) },
            DocumentKind::Outages => in_bucket("outages", 10, 32),
            DocumentKind::OutageQuotes => KindRules { quotes_rows: true, ..in_bucket("outage-quotes", 10, 64) },
            DocumentKind::Objective => inline("objectives", 200),
            DocumentKind::Service => KindRules { max_total_bytes: Some(1 << 20), ..inline("services", 200) },
            DocumentKind::StatusPage => KindRules { ends_early: true, ..inline("status-pages", 2000) },
            DocumentKind::PageReadings => {
                KindRules { ends_early: true, quotes_rows: true, ..in_bucket("page-readings", 2000, 128) }
            }
            // Each page has lower limits.
            DocumentKind::PageSignup => inline("page-signups", 10_000),
            DocumentKind::PageSubscriber => inline("page-subscribers", 10_000),
            // Each tenant that manages reports has a lower limit.
            DocumentKind::Report => KindRules { is_inline: false, ..inline("reports", 200_000) },
            DocumentKind::ReportLink => inline("report-links", 200_000),
            DocumentKind::Project => KindRules { max_total_bytes: Some(32 << 20), ..inline("projects", 10_000) },
        }
    }

    pub const fn name(self) -> &'static str {
        self.rules().name
    }
}

const fn inline(name: &'static str, max_count: usize) -> KindRules {
    KindRules { name, max_count, max_total_bytes: None, is_inline: true, ends_early: false, quotes_rows: false }
}

const fn in_bucket(name: &'static str, max_count: usize, max_total_mib: u64) -> KindRules {
    KindRules { max_total_bytes: Some(max_total_mib << 20), is_inline: false, ..inline(name, max_count) }
}
