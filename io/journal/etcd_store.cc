#include "io/journal/etcd_store.h"

#include <algorithm>
#include <cstdio>
#include <utility>

#include "io/clock.h"

namespace starling::order {

namespace {

using namespace std::chrono_literals;

// Bounds the rate of changes to the meta keys, and how late a deposed writer notices.
constexpr Duration probe_interval = 250ms;
// The wait for an overdue renewal. It covers an election in etcd, which extends all leases.
constexpr Duration renewal_timeout = 3s;
// A standby reads records for about this long before it reads the holder again.
constexpr Duration read_ahead_time = 100ms;
// Each attempt to read a damaged journal may transfer all of it.
constexpr Duration damage_pause = 2s;
// The target size of a page of records.
constexpr std::int64_t page_bytes = 4 << 20;
constexpr std::int64_t page_records_min = 8, page_records_max = 4096;
// Appends delete old records once per this many bytes, so that most are a single put.
constexpr std::size_t delete_interval_bytes = 64u << 10;
// An append is repeated later by the time that its bytes need on a slow network.
constexpr Duration transfer_time_per_byte = 400ns;

std::string why_not_writer(const Journal::Holder& holder) {
  return holder.name.empty() ? "the lease has expired" : holder.name + " has taken over";
}

}  // namespace

EtcdStore::EtcdStore(Options options, const Keyring& keyring)
    : options_(std::move(options)),
      name_(options_.cluster + "/" + options_.group),
      directory_(options_.prefix + (options_.prefix.ends_with('/') ? "" : "/") + name_ + "/"),
      keyring_(keyring),
      page_records_(page_records_min),
      client_(options_.etcd) {}

// ---- keys ---------------------------------------------------------------------------------------

std::string EtcdStore::record_key(std::uint64_t number) const {
  std::array<char, 17> digits{};
  std::snprintf(digits.data(), digits.size(), "%016llx", static_cast<unsigned long long>(number));
  return directory_ + "record/" + digits.data();
}

std::string EtcdStore::writer_value() const {
  return std::to_string(reach_) + " " + options_.writer;
}

Journal::Holder EtcdStore::Meta::holder() const {
  constexpr std::size_t name_bytes_max = 512;
  const std::string& text = writer.value;
  Journal::Holder holder{.name = text.substr(text.find(' ') + 1, name_bytes_max),
                         .version = static_cast<std::uint64_t>(writer.revision)};
  std::from_chars(text.data(), text.data() + text.size(), holder.reach);
  return holder;
}

EtcdStore::Meta EtcdStore::meta_in(const etcd::Response& response) const {
  Meta meta;
  for (const etcd::KeyValue& entry : response.values) {
    if (entry.key == directory_ + "meta/writer") meta.writer = entry;
    if (entry.key == directory_ + "meta/key") meta.key = entry;
  }
  return meta;
}

etcd::Transaction EtcdStore::if_writer() const {
  etcd::Transaction transaction;
  transaction.if_lease(directory_ + "meta/writer", tenure_->lease)
      .else_read(etcd::keys_under(directory_ + "meta/"));
  return transaction;
}

// Replaces meta_, and reads the meta keys in either case.
etcd::Transaction EtcdStore::write_meta() const {
  const std::string writer = directory_ + "meta/writer", key = directory_ + "meta/key";
  const etcd::KeyRange both = etcd::keys_under(directory_ + "meta/");
  etcd::Transaction transaction;
  transaction.if_revision(writer, meta_.writer.revision)
      .if_revision(key, meta_.key.revision)
      .put(writer, writer_value(), tenure_->lease)
      .put(key, tenure_->wrapped_key)
      .read(both)
      .else_read(both);
  return transaction;
}

// ---- opening ------------------------------------------------------------------------------------

Store::Opened EtcdStore::open(std::optional<std::uint64_t> replace) {
  Opened opened;
  if (const Result result = try_to_open(replace, opened); !result) opened.error = result.error();
  if (opened.open) return opened;
  close();
  // The writer of a journal that this member cannot read is not one that it could replace.
  if (chain_ && damage_.empty() && meta_.holder().name != options_.writer) {
    opened.holder = meta_.holder();
  }
  return opened;
}

EtcdStore::Result EtcdStore::try_to_open(std::optional<std::uint64_t> replace, Opened& opened) {
  if (io::MonotonicClock::now() < damage_until_) return std::unexpected(damage_);
  damage_.clear();
  const auto response =
      client_.call(etcd::Transaction().read(etcd::keys_under(directory_ + "meta/")).request());
  if (!response) return std::unexpected(response.error().text);
  meta_ = meta_in(*response);
  if (Result loaded = load_data_key(); !loaded) return loaded;
  const Journal::Holder holder = meta_.holder();
  if (holder.version != 0 && holder.name != options_.writer && holder.version != replace) {
    return read_records(io::MonotonicClock::now() + read_ahead_time);
  }
  // The long read comes first, so that it cannot outlast the lease.
  if (Result read = read_records(Instant::max()); !read) return read;
  if (Result acquired = acquire(); !acquired || meta_.writer.lease != tenure_->lease) {
    return acquired;
  }
  if (Result read = read_records(Instant::max()); !read) return read;
  opened.open = tenure_->opened = true;
  opened.records = chain_->take_records();
  if (!opened.records.empty()) tenure_->oldest = opened.records.front().number;
  return {};
}

EtcdStore::Result EtcdStore::load_data_key() {
  if (meta_.key.revision == 0) {
    chain_.reset();
    if (Result unused = check_unused(); !unused) return unused;
    chain_.emplace(new_data_key(), name_);
  } else if (!chain_ || meta_.key.value != trusted_key_) {
    const auto key = unwrap_data_key(meta_.key.value, keyring_, name_);
    if (!key) {
      chain_.reset();
      return std::unexpected("the journal is encrypted for other gossip keys: prefix=" +
                             directory_ + "; if another cluster uses it, set -journal-cluster-id");
    }
    if (!chain_ || chain_->data_key() != *key) chain_.emplace(*key, name_);
    trusted_key_ = meta_.key.value;
  }
  return {};
}

// Checks that a journal without a data key has no records, in this format or the earlier one.
EtcdStore::Result EtcdStore::check_unused() {
  const std::string earlier = "/starling/" + options_.group + "/batch/";
  for (const std::string& directory : {earlier, directory_ + "record/"}) {
    const auto response = client_.call(etcd::Transaction()
                                           .if_revision(directory_ + "meta/key", 0)
                                           .read(etcd::keys_under(directory), 1)
                                           .request());
    // The user may have no permission for the earlier prefix.
    if (!response && directory == earlier && response.error().refused) continue;
    if (!response) return std::unexpected(response.error().text);
    if (response->values.empty()) continue;
    if (directory != earlier) return damaged("its data key is missing");
    return std::unexpected("the journal has an earlier format: prefix=" + earlier +
                           "; stop the older sequencers and run 'etcdctl del --prefix " + earlier +
                           "' to begin a new journal");
  }
  return {};
}

// Afterwards meta_ shows whether this store is the writer. The transaction's own result does not,
// because another copy of the request may have succeeded first.
EtcdStore::Result EtcdStore::acquire() {
  const Instant asked = io::MonotonicClock::now();
  const auto granted = client_.call(etcd::grant_lease(options_.lease.count()));
  if (!granted) return std::unexpected(granted.error().text);
  if (granted->lease == 0) return std::unexpected("etcd granted no lease");
  tenure_ = Tenure{.lease = granted->lease,
                   .renewed = asked,
                   .wrapped_key = wrap_data_key(chain_->data_key(), keyring_, name_)};
  const auto response = client_.call(write_meta().request());
  if (!response) return std::unexpected(response.error().text);
  meta_ = meta_in(*response);
  tenure_->revision = response->revision;
  return {};
}

// Reads the records that the chain lacks. A writer also reads the chain's newest record again,
// which shows that etcd still has it.
EtcdStore::Result EtcdStore::read_records(Instant until) {
  const etcd::KeyRange all = etcd::keys_under(directory_ + "record/");
  std::string from = record_key(chain_->last() + (tenure_ ? 0 : 1));
  for (bool more = true; more;) {
    if (io::MonotonicClock::now() > until) return {};
    etcd::Transaction transaction;
    // The deletion of an unused range makes the transaction a write, without a new revision.
    if (tenure_) (transaction = if_writer()).erase(etcd::keys_under(directory_ + "none/"));
    const auto page = client_.call(transaction.read({from, all.end}, page_records_).request(),
                                   {.hedge = page_records_ > page_records_min ? 500ms : 200ms});
    const std::int64_t limit = std::exchange(page_records_, page_records_min);
    if (!page) return std::unexpected(page.error().text);
    if (!page->succeeded) {
      meta_ = meta_in(*page);
      return std::unexpected(why_not_writer(meta_.holder()));
    }
    if (page->values.empty() && tenure_ && chain_->last() != 0) {
      return damaged("records up to number=" + std::to_string(chain_->last()) + " have vanished");
    }
    std::int64_t bytes = 1;
    for (const etcd::KeyValue& entry : page->values) {
      const std::string digits = entry.key.substr(std::min(entry.key.size(), all.first.size()));
      const std::uint64_t number = std::strtoull(digits.c_str(), nullptr, 16);
      if (entry.key != record_key(number) || !chain_->add(number, entry.value)) {
        return damaged("a record is not authentic: number=" + std::to_string(number));
      }
      bytes += std::ssize(entry.value);
      from = record_key(number + 1);
    }
    more = page->more && !page->values.empty();
    if (more) {
      page_records_ = std::clamp(limit * page_bytes / bytes, page_records_min,
                                 std::min(8 * limit, page_records_max));
    }
  }
  const auto missing = chain_->missing();
  if (!missing) return {};
  return damaged("a record is missing or replaced: number=" + std::to_string(*missing));
}

std::unexpected<std::string> EtcdStore::damaged(const std::string& what) {
  if (chain_) chain_->clear();
  damage_until_ = io::MonotonicClock::now() + damage_pause;
  damage_ = "the journal is damaged: " + what + " prefix=" + directory_ +
            "; restore etcd from a backup, or delete the prefix to begin a new journal";
  return std::unexpected(damage_);
}

// ---- the writer ---------------------------------------------------------------------------------

Store::Appended EtcdStore::append(const Journal::Record& record, std::uint64_t needed) {
  if (tenure_->oldest == 0) tenure_->oldest = record.number;
  const bool deletes = needed > tenure_->oldest && tenure_->bytes_written >= delete_interval_bytes;
  const std::uint64_t oldest = deletes ? std::min(needed, record.number) : tenure_->oldest;
  const std::string sealed = chain_->seal(record, oldest);
  etcd::Transaction transaction = if_writer();
  transaction.put(record_key(record.number), sealed);
  // The range begins at 0, because a late copy of an append can restore a deleted record.
  if (deletes) transaction.erase({record_key(0), record_key(oldest)});
  EtcdClient::Timing timing;
  timing.hedge += transfer_time_per_byte * std::ssize(sealed);
  const auto response = client_.call(transaction.request(), timing);
  if (!response) {
    if (response.error().cause != EtcdClient::Cause::full)
      return {Journal::Result::failed, response.error().text};
    const Appended appended = after_quota_error(response.error(), record.number, sealed);
    if (appended.result != Journal::Result::durable) return appended;
  } else if (!response->succeeded) {
    meta_ = meta_in(*response);
    return {Journal::Result::failed, why_not_writer(meta_.holder())};
  }
  chain_->advance(record.number, sealed);
  tenure_->oldest = oldest;
  tenure_->bytes_written = (deletes ? 0 : tenure_->bytes_written) + sealed.size();
  return {.result = Journal::Result::durable};
}

// etcd runs a transaction with a linearizable read, in either branch, on its newest revision.
Store::Appended EtcdStore::confirm() {
  const auto response = client_.call(if_writer().request());
  if (!response) return {Journal::Result::failed, response.error().text};
  if (response->succeeded) return {.result = Journal::Result::durable};
  meta_ = meta_in(*response);
  return {Journal::Result::failed, why_not_writer(meta_.holder())};
}

// etcd applies the transaction that exceeds its quota, and then returns the error.
Store::Appended EtcdStore::after_quota_error(const EtcdClient::Error& error, std::uint64_t number,
                                             const std::string& sealed) {
  const auto stored =
      client_.call(if_writer().read({record_key(number), record_key(number + 1)}).request());
  if (!stored || !stored->succeeded) return {Journal::Result::failed, error.text};
  if (!stored->values.empty() && stored->values[0].value == sealed) {
    return {.result = Journal::Result::durable};
  }
  return {error.pending ? Journal::Result::failed : Journal::Result::full, error.text};
}

void EtcdStore::close() {
  if (!tenure_) return;
  // Revoking the lease deletes meta/writer. If no server responds, the lease expires.
  static_cast<void>(client_.call(etcd::revoke_lease(tenure_->lease), {.timeout = 700ms}));
  if (tenure_->opened) chain_->clear();  // the user has taken its records
  tenure_.reset();
}

void EtcdStore::rekey(const Keyring& keyring) {
  keyring_ = keyring;
  if (tenure_) tenure_->wrapped_key = wrap_data_key(chain_->data_key(), keyring_, name_);
}

std::string EtcdStore::maintain() {
  client_.poll();
  const Instant now = io::MonotonicClock::now();
  if (meta_.writer.lease != tenure_->lease) return why_not_writer(meta_.holder());
  if (now - tenure_->renewed > options_.lease) {
    // Only etcd knows whether the lease has expired or was extended.
    const auto renewal =
        client_.call(etcd::renew_lease(tenure_->lease), {.timeout = renewal_timeout});
    if (!renewal) return "etcd is unavailable: the lease was not renewed";
    if (renewal->lease_seconds <= 0) return "the lease has expired";
    tenure_->renewed = now;
  }
  if (now >= tenure_->next_probe) probe(now);
  return {};
}

// Renews the lease, and reads or updates the meta keys. The servers take turns, so that one that is
// dead or partitioned does not matter. A lost request needs no retry: the next probe repeats it.
void EtcdStore::probe(Instant now) {
  tenure_->next_probe = now + probe_interval;
  client_.rotate();
  const std::int64_t lease = tenure_->lease;
  client_.send(etcd::renew_lease(lease), [this, lease, now](const etcd::Response& response) {
    if (!tenure_ || tenure_->lease != lease || response.lease_seconds <= 0) return;
    tenure_->renewed = std::max(tenure_->renewed, now);
  });
  const bool key_is_current = meta_.key.value == tenure_->wrapped_key;
  if (key_is_current) trusted_key_ = meta_.key.value;
  etcd::Transaction transaction;
  if (key_is_current && meta_.writer.value == writer_value()) {
    transaction.read_local(etcd::keys_under(directory_ + "meta/"));
  } else {
    transaction = write_meta();
  }
  client_.send(transaction.request(), [this, lease](const etcd::Response& response) {
    if (!tenure_ || tenure_->lease != lease || response.revision <= tenure_->revision) return;
    tenure_->revision = response.revision;
    meta_ = meta_in(response);
  });
  if (options_.compaction > 0s && now >= tenure_->next_compaction) {
    tenure_->next_compaction = now + options_.compaction;
    const std::int64_t old = std::exchange(tenure_->revision_to_compact, tenure_->revision);
    if (old != 0) client_.send(etcd::compact(old));
  }
}

}  // namespace starling::order
