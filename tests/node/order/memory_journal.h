// A Journal in memory, with one writer at a time. Its lease never ends. Callbacks run in step().
#pragma once

#include <gtest/gtest.h>

#include <optional>
#include <utility>

#include "node/order/journal.h"

namespace starling::order {

struct MemoryStore {
  bool shared = true;
  bool full = false;
  std::vector<Journal::Record> records = {};
  Journal::Holder holder = {};
};

class MemoryJournal final : public Journal {
 public:
  MemoryJournal(MemoryStore& store, std::string name) : store_(store), name_(std::move(name)) {}

  bool shared() const override { return store_.shared; }
  std::size_t record_bytes_max() const override { return (1u << 20) + (256u << 10); }
  std::vector<std::string> previous_writers() const override { return {}; }
  void open(User& user) override {
    EXPECT_EQ(std::exchange(user_, &user), nullptr);
    reported_ = 0;
  }
  void take_over(const Holder& holder) override {
    EXPECT_TRUE(user_ != nullptr && !open_);
    replaces_ = holder.version;
  }
  void set_reach(std::uint32_t members) override { reach_ = members; }
  void append(Record record, std::uint64_t needed) override {
    EXPECT_TRUE(open_ && !pending_);
    EXPECT_LE(record.content->size(), record_bytes_max());
    pending_ = std::move(record);
    needed_ = needed;
  }
  void confirm() override {
    EXPECT_TRUE(open_ && !pending_);
    pending_.emplace();
  }
  void close() override {
    if (store_.holder.name == name_) store_.holder = {"", 0, store_.holder.version + 1};
    user_ = nullptr;
    open_ = false;
    pending_.reset();
  }
  void rekey(const Keyring&) override {}

  void step() {
    if (user_ == nullptr || stalled) return;
    Holder& holder = store_.holder;
    if (!open_) {
      if (holder.name.empty() || std::exchange(replaces_, 0) == holder.version) {
        holder = {name_, reach_, holder.version + 1};
        open_ = true;
        return user_->on_open(store_.records);
      }
      if (std::exchange(reported_, holder.version) != holder.version) user_->on_waiting(holder, "");
      return;
    }
    if (holder.name != name_) return user_->on_lost("replaced");
    if (holder.reach != reach_) holder = {name_, reach_, holder.version + 1};
    if (!pending_ || ++steps_ % steps_per_append != 0) return;
    Record record = *std::exchange(pending_, std::nullopt);
    if (!record.content) return user_->on_appended(Result::durable, "");
    if (store_.full) return user_->on_appended(Result::full, "disk full");
    EXPECT_EQ(record.number, store_.records.empty() ? 1 : store_.records.back().number + 1);
    store_.records.push_back(std::move(record));
    std::erase_if(store_.records, [this](const Record& old) { return old.number < needed_; });
    if (std::exchange(fails_after_write, false))
      return user_->on_appended(Result::failed, "timeout");
    user_->on_appended(Result::durable, "");
  }

  int steps_per_append = 1;
  bool stalled = false;            // nothing completes
  bool fails_after_write = false;  // the next append is durable, but reports a failure

 private:
  MemoryStore& store_;
  const std::string name_;
  User* user_ = nullptr;
  int steps_ = 0;
  bool open_ = false;
  std::optional<Record> pending_;
  std::uint32_t reach_ = 0;
  std::uint64_t needed_ = 0, replaces_ = 0, reported_ = 0;
};

}  // namespace starling::order
