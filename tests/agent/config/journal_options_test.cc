#include "agent/config/journal_options.h"

#include <gtest/gtest.h>

namespace starling::agent {
namespace {

std::string journal_error_of(std::string journal, Config config = {}) {
  config.sequencer = "all";
  config.journal = std::move(journal);
  std::vector<std::string> warnings;
  return check_journal_options(config, warnings).value_or(warnings.empty() ? "" : warnings[0]);
}

TEST(JournalOptions, AcceptDirectoryAndEtcdUrls) {
  for (const char* journal :
       {"/var/j", "etcd:http://a:1/", "etcd:https://a:2379,https://[::1]:2"}) {
    EXPECT_EQ(journal_error_of(journal), "");
  }
}

TEST(JournalOptions, RejectInvalidUrls) {
  for (const char* journal :
       {"etcd:", "etcd:a:1", "etcd:https://a", "etcd:https://:1", "etcd:https://a:0",
        "etcd:https://a:65536", "etcd:https://a:1/v3", "etcd:https://::1:2", "etcd:https://a:1,"}) {
    EXPECT_TRUE(journal_error_of(journal).ends_with("is not such a URL")) << journal;
  }
  EXPECT_TRUE(journal_error_of("etcd:https://a:1,http://b:1").contains("must not combine"));
}

TEST(JournalOptions, RejectCredentialsWithoutShowingThem) {
  for (const char* journal :
       {"etcd:https://u:hunter2@a:1", "https://u:hunter2@a:1", "etcd:https://a:1?p=hunter2"}) {
    EXPECT_TRUE(journal_error_of(journal).starts_with("-journal must"));
    EXPECT_FALSE(journal_error_of(journal).contains("hunter2"));
  }
}

TEST(JournalOptions, ReportIncompleteOrIneffectiveSecurityOptions) {
  const std::string tls = "etcd:https://a:1", plain = "etcd:http://a:1";
  EXPECT_TRUE(journal_error_of(tls, {.etcd_cert_file = "c"}).contains("together"));
  EXPECT_TRUE(journal_error_of(tls, {.etcd_user = "u"}).contains("together"));
  EXPECT_TRUE(journal_error_of(tls, {.etcd_password = "p"}).contains("together"));
  EXPECT_TRUE(journal_error_of(tls, {.etcd_ca_file = "/no/ca"}).contains("open /no/ca: no such"));
  EXPECT_TRUE(journal_error_of(plain, {.etcd_ca_file = "c"}).contains("must not combine"));
  EXPECT_TRUE(journal_error_of(plain, {.etcd_user = "u", .etcd_password = "p"}).contains("clear"));
}

}  // namespace
}  // namespace starling::agent
