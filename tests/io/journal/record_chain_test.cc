#include "io/journal/record_chain.h"

#include <gtest/gtest.h>

#include "tests/io/journal/some_records.h"

namespace starling::order {
namespace {

using test::keyring_of_letters;

std::string seal_next(RecordChain& writer, std::uint64_t number, std::uint64_t oldest = 1) {
  const std::string sealed = writer.seal(test::record_number(number), oldest);
  writer.advance(number, sealed);
  return sealed;
}

TEST(DataKeys, UnwrapOnlyWithASharedKeyAndTheSameJournal) {
  const AesKey key = new_data_key();
  const std::string wrapped = wrap_data_key(key, keyring_of_letters("ab"), "c/all");
  EXPECT_EQ(unwrap_data_key(wrapped, keyring_of_letters("xb"), "c/all"), key);
  EXPECT_FALSE(unwrap_data_key(wrapped, keyring_of_letters("x"), "c/all"));
  EXPECT_FALSE(unwrap_data_key(wrapped, keyring_of_letters("a"), "d/all"));
  EXPECT_FALSE(unwrap_data_key(wrapped, {}, "c/all"));
}

TEST(DataKeys, OfAnUnprotectedJournalAreRefusedWithAKeyring) {
  const AesKey key = new_data_key();
  const std::string wrapped = wrap_data_key(key, {}, "c/all");
  EXPECT_EQ(unwrap_data_key(wrapped, {}, "c/all"), key);
  EXPECT_FALSE(unwrap_data_key(wrapped, keyring_of_letters("a"), "c/all"));
}

TEST(RecordChains, RefuseEditedMovedAndForeignRecords) {
  RecordChain writer(new_data_key(), "c/all"), reader = writer;
  const std::string sealed = seal_next(writer, 1);
  EXPECT_FALSE(sealed.contains("record"));
  for (std::size_t at = 0; at < sealed.size(); ++at) {
    std::string edited = sealed;
    edited[at] ^= 1;
    EXPECT_FALSE(reader.add(1, edited));
    EXPECT_FALSE(reader.add(1, sealed.substr(0, at)));
  }
  EXPECT_FALSE(reader.add(2, sealed));
  EXPECT_FALSE(RecordChain(writer.data_key(), "c/web").add(1, sealed));
  EXPECT_FALSE(RecordChain(new_data_key(), "c/all").add(1, sealed));
  EXPECT_TRUE(reader.add(1, sealed));
  EXPECT_TRUE(reader.add(1, sealed));
  EXPECT_EQ(test::numbers_of(reader.take_records()), test::RecordNumbers{1});
}

TEST(RecordChains, ReportRemovedRecordUnlessTheWriterDeletedIt) {
  for (const std::uint64_t removed : {1, 2, 3}) {
    RecordChain writer(new_data_key(), "c/all"), reader = writer;
    for (std::uint64_t number = 1; number <= 4; ++number) {
      const std::string sealed = seal_next(writer, number);
      EXPECT_TRUE(number == removed || reader.add(number, sealed));
    }
    EXPECT_EQ(reader.missing(), removed);
    ASSERT_TRUE(reader.add(5, seal_next(writer, 5, 4)));
    EXPECT_FALSE(reader.missing());
    EXPECT_EQ(test::numbers_of(reader.take_records()), test::numbers_from(4, 5));
  }
}

TEST(RecordChains, ReportRecordOfAnotherHistory) {
  RecordChain writer(new_data_key(), "c/all"), other = writer, reader = writer;
  seal_next(writer, 1);
  ASSERT_TRUE(reader.add(1, seal_next(other, 1)));
  ASSERT_TRUE(reader.add(2, seal_next(writer, 2)));
  EXPECT_EQ(reader.missing(), 1u);
}

}  // namespace
}  // namespace starling::order
