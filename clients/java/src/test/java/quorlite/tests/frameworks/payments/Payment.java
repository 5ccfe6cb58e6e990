package quorlite.tests.frameworks.payments;

import jakarta.persistence.Entity;
import jakarta.persistence.GeneratedValue;
import jakarta.persistence.GenerationType;
import jakarta.persistence.Id;
import java.math.BigDecimal;
import java.sql.Timestamp;
import java.time.Instant;
import java.time.LocalDate;
import java.time.LocalDateTime;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;

/** A row with a column of each type that the test compares. */
@Entity
public class Payment {
    @Id
    @GeneratedValue(strategy = GenerationType.IDENTITY)
    public Long id;

    public BigDecimal amount;
    public Instant paid;
    public LocalDateTime due;
    public LocalDate booked;
    public UUID reference;
    public byte[] receipt;

    /** Returns new rows. The clocks in Berlin show an earlier time for the second payment than for the first. */
    static List<Payment> samples() {
        return List.of(
                sample(1, "10.00", "2024-10-27T00:55:00Z", "2024-07-01T00:30:00"),
                sample(2, "19.99", "2024-10-27T01:05:00.5Z", "2024-01-01T23:30:00.25"),
                sample(3, "0.10", "2024-10-27T01:05:00.123456Z", "2024-10-27T02:30:00"),
                new Payment());
    }

    /** Returns the values for JDBC. PostgreSQL's driver does not accept an Instant. */
    Map<String, Object> toParameters() {
        var values = new LinkedHashMap<String, Object>();
        values.put("amount", amount);
        values.put("paid", paid == null ? null : Timestamp.from(paid));
        values.put("due", due);
        values.put("booked", booked);
        values.put("reference", reference);
        values.put("receipt", receipt);
        return values;
    }

    List<Object> toList() {
        return Arrays.asList(id, amount, paid, due, booked, reference, receipt);
    }

    private static Payment sample(int number, String amount, String paid, String due) {
        var payment = new Payment();
        payment.amount = new BigDecimal(amount);
        payment.paid = Instant.parse(paid);
        payment.due = LocalDateTime.parse(due);
        payment.booked = payment.due.toLocalDate();
        payment.receipt = new byte[] {0, (byte) (100 * number)};
        payment.reference = UUID.nameUUIDFromBytes(payment.receipt);
        return payment;
    }
}
